/** A cluster of one member on a guest, which can return to the disks of its first boot. */

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { readMachineScript } from "../../../../components/artifacts/machineFiles.ts";
import { renderMemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { buildEtcdEnvironment } from "../../../../components/plan/machine/etcdEnvironment.ts";
import { renderUserData } from "../../../../components/plan/machine/userData.ts";
import { defaultLabEtcdVersion as version } from "../../../../lab/toolchain/artifacts.ts";
import { createTestCa } from "../../../support/agent/testCertificates.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { until, waitFor } from "../../../support/poll.ts";
import { config } from "../../../unit/agent/config.ts";
import { cluster, type GuestCloud } from "./cloud.ts";
import { Guest, stepSeconds } from "./guest.ts";
import { instance, peerAddresses } from "./qemu.ts";
import type { GuestFiles } from "./setup.ts";

/** The user's boot script adds a line to this file. */
export const bootScriptLog = "/var/log/boot-script-runs";

export const backendQuotaGiB = 2;

export class Member extends Guest {
  readonly files: GuestFiles;
  #savedObjects: Map<string, Buffer> | undefined;

  constructor(folder: string, cloud: GuestCloud, files: GuestFiles) {
    const { name: CLUSTER, bucket: BUCKET, region: REGION } = cluster;
    const values = { CLUSTER, MEMBER: "m1", BUCKET, REGION };
    const bootScript = `#!/bin/sh\necho ran >> ${bootScriptLog}`;
    super(folder, cloud, renderUserData(readMachineScript("boot.sh"), values, bootScript));
    this.files = files;
  }

  /** Boots for the first time, waits for a backup, and saves the disks and the bucket. */
  async saveFirstBoot(): Promise<void> {
    await this.create("m1", this.files.imageFolder);
    await this.#publishDesiredState();
    await this.powerOn();
    await this.waitUntilServing();
    await until("there is a backup", () => this.cloud.backups().length > 0, stepSeconds, 500);
    await this.shutDown();
    await execa({ cwd: this.folder })`cp -rT disks saved`;
    this.#savedObjects = new Map(this.cloud.objects);
  }

  async restoreFirstBoot(): Promise<void> {
    await execa({ cwd: this.folder })`cp -rT saved disks`;
    this.cloud.objects.clear();
    this.cloud.files.clear();
    for (const [key, body] of this.#savedObjects ?? []) this.cloud.objects.set(key, body);
  }

  /** Runs plain etcdctl on the host. */
  async etcdctl(args: readonly string[], input = ""): Promise<string> {
    const tls = ["--cacert=ca.crt", "--cert=client.crt", "--key=client.key", "--dial-timeout=20s"];
    const program = join(await ensureDefaultEtcd(), "etcdctl");
    const flags = ["--endpoints=https://127.0.0.1:2379", "--command-timeout=20s", ...tls];
    return (await execa(program, [...flags, ...args], { cwd: this.folder, input })).stdout;
  }

  async waitUntilServing(seconds = stepSeconds): Promise<void> {
    await waitFor("etcd to serve", seconds, () => this.etcdctl(["put", "/probe", "1"]), 1000);
  }

  #uploadArtifact(name: keyof GuestFiles["archives"]): { sha256: string } {
    const body = readFileSync(this.files.archives[name]);
    const sha256 = createHash("sha256").update(body).digest("hex");
    this.cloud.put(`artifacts/${sha256}`, body);
    return { sha256 };
  }

  async #issueCertificates() {
    const ca = await createTestCa(cluster.name);
    const server = await ca.sign("m1", [instance.address, "127.0.0.1", "localhost"]);
    const [agent, client] = [await ca.sign("agent-m1", []), await ca.sign("client", [])];
    // Signed now, because an emulated guest's clock falls behind the host's.
    const peer = await ca.sign("peer", [instance.address, ...peerAddresses]);
    writeFileSync(join(this.folder, "peer.pem"), `${peer.key}${peer.certificate}`);
    const { parameters, certificates } = config();
    this.cloud.parameters
      .set(parameters.serverKey, server.key)
      .set(parameters.peerKey, server.key)
      .set(parameters.agentKey, agent.key);
    writeFileSync(join(this.folder, "ca.crt"), ca.certificate);
    writeFileSync(join(this.folder, "client.crt"), client.certificate);
    writeFileSync(join(this.folder, "client.key"), client.key);
    return {
      ...certificates,
      clientCa: ca.certificate,
      peerCa: ca.certificate,
      server: server.certificate,
      peer: server.certificate,
      agent: agent.certificate,
    };
  }

  async #publishDesiredState(): Promise<void> {
    const { address, volumeId } = instance;
    const settings = { version, member: "m1", address, backendQuotaGiB, grpcGateway: false };
    const { text, sha256 } = renderMemberConfig(
      config({
        bucket: cluster.bucket,
        address,
        volume: { ...config().volume, id: volumeId },
        initialMembers: [{ name: "m1", address, volumeId }],
        rebootForUpdates: true,
        artifacts: {
          node: this.#uploadArtifact("node"),
          agent: this.#uploadArtifact("agent"),
          etcd: { ...this.#uploadArtifact("etcd"), version },
        },
        etcd: { memory: {}, environment: buildEtcdEnvironment(settings) },
        certificates: await this.#issueCertificates(),
        backup: { everyMinutes: 120, keepLast: 12, drillEveryHours: 24, journalSeconds: 1 },
      }),
    );
    this.cloud.put(`config/m1/${sha256}.json`, text);
    for (const pointer of ["approved", "wanted"]) this.cloud.put(`config/m1/${pointer}`, sha256);
  }
}
