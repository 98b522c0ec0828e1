/** Runs the agent's main loop without a machine. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { pretendVolume } from "./agentMachine.ts";
import type { UpkeepCluster } from "./upkeepCluster.ts";

const unit = join(
  dirname(fileURLToPath(import.meta.url)),
  "../../scripts/systemd/agent-boot.service",
);

/** What its unit sets. */
function unitEnvironment(): Record<string, string> {
  const text = /^Environment=(.*)$/m.exec(readFileSync(unit, "utf8"))?.[1] ?? "";
  return Object.fromEntries(
    text.split(" ").map((each) => {
      const [name = "", value = ""] = each.split(/=(.*)/s);
      return [name, value] as const;
    }),
  );
}

/** `etcd-agent boot` from the real bundle, on the machine of a member whose etcd runs; calls of systemctl are recorded instead of executed. */
export class BootedAgent {
  readonly process: ChildProcess;
  readonly #root: string;

  constructor(cluster: UpkeepCluster, name: string) {
    this.#root = cluster.root(name);
    mkdirSync(this.at("bin"));
    writeFileSync(
      this.at("bin/systemctl"),
      `#!/bin/sh\necho "systemctl $*" >> ${this.at("calls.log")}\ncase $1 in show) cat ${this.at("systemd")};; esac\n`,
      { mode: 0o755 },
    );
    mkdirSync(this.at("run/etcd-cluster"), { recursive: true });
    writeFileSync(this.at("run/etcd-cluster/permit"), "");
    const approved = readFileSync(this.at("etc/etcd-cluster/approved"));
    writeFileSync(this.at("etc/etcd-cluster/applied"), approved);
    pretendVolume(this.#root, `vol-0000000${name.slice(1)}`);
    this.say("active", cluster.pidOf(name));
    this.process = spawn(process.execPath, [cluster.agentProgram, "boot"], {
      env: {
        ...cluster.environment(name),
        ...unitEnvironment(),
        PATH: `${this.at("bin")}:${process.env["PATH"] ?? ""}`,
      },
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.process.stderr?.resume();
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
  say(state: string, pid: number): void {
    writeFileSync(this.at("systemd"), `ActiveState=${state}\nNRestarts=0\nMainPID=${pid}\n`);
  }

  /** Ends it. */
  async stop(): Promise<void> {
    if (this.process.exitCode !== null || this.process.signalCode !== null) return;
    const exit = once(this.process, "exit");
    this.process.kill("SIGKILL");
    await exit;
  }
}
