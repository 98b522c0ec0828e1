/** A machine that has served and was rebooted, with the real agent and an AWS of its own. */

import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { dirname, join } from "node:path";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { poll } from "../poll.ts";
import { fakeMountedVolume } from "./agentMachine.ts";
import { createTestCa } from "./testCertificates.ts";
import { UpkeepCloud } from "./upkeepCloud.ts";
import type { UpkeepCluster } from "./upkeepCluster.ts";

export type CallFault = 403 | 503 | "hangs";

class FaultyCloud extends UpkeepCloud {
  readonly seen = new Set<string>();
  chooseFault: (call: string) => CallFault | undefined = () => undefined;

  protected override async answer(request: IncomingMessage, response: ServerResponse) {
    const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
    const detail = request.headers["x-amz-target"] ?? searchParams.get("prefix") ?? "";
    const call = `${request.method} ${pathname} ${String(detail)}`.trim();
    this.seen.add(call);
    const fault = this.chooseFault(call);
    if (fault === undefined) await super.answer(request, response);
    else if (fault !== "hangs") response.writeHead(fault).end();
  }
}

/** Programs that would change this host. */
const stubs = {
  systemctl: `echo "$*" >> "$ETCD_AGENT_ROOT/run/systemctl"
[ -e "$ETCD_AGENT_ROOT/run/etcd-cluster/permit" ] && state=activating || state=inactive
[ "$1" != show ] || echo ActiveState=$state`,
  getent: 'echo "etcd:x:$(id -u):$(id -g)::/:/bin/false"',
  resize2fs: "",
};

export class RebootedMachine {
  readonly cloud = new FaultyCloud();
  readonly root: string;
  readonly #program: string;

  private constructor(from: { root: string; cloud: UpkeepCloud }, program: string) {
    this.#program = program;
    this.root = mkdtempSync(`${from.root}-`);
    // Hard links spare copying etcd's log. The agent replaces files, and never writes into one.
    execFileSync("cp", ["-alT", from.root, this.root]);
    rmSync(join(this.root, "run"), { recursive: true, force: true });
    for (const [key, body] of from.cloud.objects) this.cloud.put(key, body);
    for (const [name, value] of from.cloud.parameters) this.cloud.parameters.set(name, value);
  }

  /** Stops m1's etcd, and lets an agent install everything for its data once. */
  static async prepare(cluster: UpkeepCluster): Promise<RebootedMachine> {
    await cluster.kill("m1");
    const from = { root: cluster.root("m1"), cloud: cluster.cloud };
    const machine = new RebootedMachine(from, cluster.agentProgram);
    const { parameters, artifacts, volume } = machine.readConfig();
    const { certificate, key } = await (await createTestCa("test")).sign("m1", []);
    for (const name of [parameters.serverKey, parameters.peerKey, parameters.agentKey])
      machine.cloud.parameters.set(name, key);
    const sha256 = machine.publish({ server: certificate, peer: certificate, agent: certificate });
    machine.cloud.put("config/m1/approved", sha256);
    for (const each of Object.values(artifacts))
      mkdirSync(join(machine.root, `opt/etcd-cluster/store/${each.sha256}/systemd`), {
        recursive: true,
      });
    for (const [name, text] of Object.entries(stubs))
      machine.write(`bin/${name}`, `#!/bin/sh\n${text}\n`);
    machine.write("sys/class/dmi/id/board_asset_tag", "i-00000001\n");
    fakeMountedVolume(machine.root, volume.id);
    await machine.bootUntil(() => machine.countStarts() > 0);
    machine.write(
      "etc/etcd/etcd.env",
      machine.read("etc/etcd/etcd.env").replace("=existing", "=new"),
    );
    return machine;
  }

  /** A copy of the machine and its AWS, with an empty /run. */
  reboot(): RebootedMachine {
    return new RebootedMachine(this, this.#program);
  }

  read(path: string): string {
    const file = join(this.root, path);
    return existsSync(file) ? readFileSync(file, "latin1") : "";
  }

  write(path: string, text: string): void {
    const file = join(this.root, path);
    mkdirSync(dirname(file), { recursive: true });
    rmSync(file, { force: true });
    writeFileSync(file, text, { mode: 0o755 });
  }

  readConfig(): MemberConfig {
    const sha256 = this.read("etc/etcd-cluster/approved").trim();
    return JSON.parse(this.read(`etc/etcd-cluster/config/${sha256}.json`)) as MemberConfig;
  }

  /** Publishes a desired state with other certificates or access, and returns its hash. */
  publish(
    changes: Partial<MemberConfig["certificates"]>,
    access = this.readConfig().access,
  ): string {
    const config = this.readConfig();
    const text = JSON.stringify({
      ...config,
      access,
      certificates: { ...config.certificates, ...changes },
    });
    const sha256 = createHash("sha256").update(text).digest("hex");
    this.cloud.put(`config/m1/${sha256}.json`, text);
    this.cloud.put("config/m1/wanted", sha256);
    return sha256;
  }

  countStarts(): number {
    return this.read("run/systemctl").match(/^restart .*etcd\.service$/gm)?.length ?? 0;
  }

  /** Runs the agent until a condition holds. */
  async bootUntil(isDone: () => boolean, seconds = 30): Promise<void> {
    await this.cloud.start();
    const agent = spawn(process.execPath, [this.#program, "boot"], {
      stdio: ["ignore", "ignore", "pipe"],
      env: {
        ETCD_AGENT_ROOT: this.root,
        AWS_EC2_METADATA_SERVICE_ENDPOINT: this.cloud.endpoint,
        AWS_ENDPOINT_URL: this.cloud.endpoint,
        NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
        PATH: `${this.root}/bin:${process.env["PATH"]}`,
      },
    });
    const exit = once(agent, "exit");
    let log = "";
    agent.stderr.on("data", (text) => (log += String(text)));
    try {
      await poll(
        () => isDone() || undefined,
        seconds,
        20,
        () => new Error(log.slice(-1000)),
      );
    } finally {
      agent.kill("SIGKILL");
      await exit;
      await this.cloud.stop();
    }
  }
}
