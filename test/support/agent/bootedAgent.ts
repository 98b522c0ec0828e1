/** Runs the agent's main loop without a machine. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { nodeCompileCacheFolder } from "../../../lab/paths.ts";
import { fakeMountedVolume } from "./agentMachine.ts";
import type { UpkeepCluster } from "./upkeepCluster.ts";

const unit = join(
  dirname(fileURLToPath(import.meta.url)),
  "../../../scripts/machine/systemd/agent-boot.service",
);

/** What its unit sets. */
function readUnitEnvironment(): Record<string, string> {
  const text = /^Environment=(.*)$/m.exec(readFileSync(unit, "utf8"))?.[1] ?? "";
  return Object.fromEntries(
    text.split(" ").map((each) => {
      const [name = "", value = ""] = each.split(/=(.*)/s);
      return [name, value] as const;
    }),
  );
}

/**
 * `etcd-agent boot` from the real bundle, on the machine of a member whose etcd runs; calls of
 * systemctl are recorded instead of executed.
 */
export class BootedAgent {
  readonly process: ChildProcess;
  readonly #root: string;
  readonly #program: string;
  readonly #environment: Record<string, string>;
  readonly #systemd: NodeJS.Timeout | undefined;
  #upkeep: ChildProcess | undefined;

  /** With `runsUpkeep`, upkeep is started when the agent asks systemd for it. */
  constructor(
    cluster: UpkeepCluster,
    name: string,
    { runsUpkeep = false, program = cluster.agentProgram } = {},
  ) {
    this.#root = cluster.root(name);
    mkdirSync(this.at("bin"), { recursive: true });
    writeFileSync(
      this.at("bin/systemctl"),
      `#!/bin/sh\necho "systemctl $*" >> ${this.at("calls.log")}\ncase $* in show*) cat ${this.at("systemd")};; "stop etcd.service") sed -i 's/=active/=inactive/; s/PID=.*/PID=0/' ${this.at("systemd")};; esac\n`,
      { mode: 0o755 },
    );
    // The agent spares the other members' connections, which all come from 127.0.0.1 here.
    writeFileSync(
      this.at("bin/ss"),
      '#!/bin/sh\nPATH=${PATH#*:} exec ss "$@" and not dst 127.0.0.1\n',
      { mode: 0o755 },
    );
    mkdirSync(this.at("run/etcd-cluster"), { recursive: true });
    writeFileSync(this.at("run/etcd-cluster/permit"), "");
    const approved = readFileSync(this.at("etc/etcd-cluster/approved"));
    writeFileSync(this.at("etc/etcd-cluster/applied"), approved);
    if (!existsSync(this.at("dev"))) fakeMountedVolume(this.#root, `vol-0000000${name.slice(1)}`);
    this.setEtcdUnitState("active", cluster.pidOf(name));
    this.#program = program;
    this.#environment = {
      ...cluster.environment(name),
      // On a machine, the launcher gives every start of the agent a compile cache.
      NODE_COMPILE_CACHE: nodeCompileCacheFolder,
      PATH: `${this.at("bin")}:${process.env["PATH"] ?? ""}`,
    };
    this.process = spawn(process.execPath, [this.#program, "boot"], {
      env: { ...this.#environment, ...readUnitEnvironment() },
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.process.stderr?.resume();
    this.#systemd = runsUpkeep ? this.#runUpkeepAsAsked() : undefined;
  }

  #runUpkeepAsAsked(): NodeJS.Timeout {
    let seen = 0;
    return setInterval(() => {
      const calls = this.calls().filter((call) => call.endsWith(" etcd-upkeep.service"));
      const verb = calls.slice(seen).at(-1)?.split(" ")[1];
      seen = calls.length;
      if (verb === "start" && !isRunning(this.#upkeep)) {
        const options = { env: this.#environment, stdio: "ignore", detached: true } as const;
        this.#upkeep = spawn(process.execPath, [this.#program, "upkeep"], options);
      }
    }, 200);
  }

  /** What `etcd-agent status` prints on its machine. */
  async status(): Promise<string> {
    const options = { env: this.#environment };
    return (await execa(process.execPath, [this.#program, "status"], options)).stdout;
  }

  /** The same from the running agent, as the launcher asks for it, which loads no second agent. */
  async askStatus(): Promise<string> {
    const socket = this.at("run/etcd-cluster/status.sock");
    return (await execa("curl", ["-qsSf", "--noproxy", "*", "--unix-socket", socket, "localhost"]))
      .stdout;
  }

  /** A file of the machine. */
  at(path: string): string {
    return join(this.#root, path);
  }

  /** The recorded calls of systemctl. */
  calls(): string[] {
    try {
      return readFileSync(this.at("calls.log"), "utf8").trim().split("\n");
    } catch {
      return [];
    }
  }

  /** Sets the state that systemd reports for etcd. */
  setEtcdUnitState(state: string, pid: number): void {
    writeFileSync(this.at("systemd"), `ActiveState=${state}\nNRestarts=0\nMainPID=${pid}\n`);
  }

  /** Ends it. */
  async stop(): Promise<void> {
    clearInterval(this.#systemd);
    // With its group, which may hold a drill's etcd.
    if (isRunning(this.#upkeep)) await kill(this.#upkeep, -1);
    if (isRunning(this.process)) await kill(this.process, 1);
  }
}

function isRunning(child: ChildProcess | undefined): child is ChildProcess {
  return child?.pid !== undefined && child.exitCode === null && child.signalCode === null;
}

/** Kills a process, or with -1 the group that it leads. */
async function kill(child: ChildProcess, sign: 1 | -1): Promise<void> {
  if (child.pid === undefined) return;
  const exit = once(child, "exit");
  process.kill(sign * child.pid, "SIGKILL");
  await exit;
}
