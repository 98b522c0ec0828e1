/** Starts the cluster that the client programs use. */

import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateTestKey, type TestCa } from "../../support/agent/testCertificates.ts";
import { createRootCa } from "../../support/etcd/certificateTree.ts";
import { ClientCluster, type Files, type ProxiedMember } from "../../support/etcd/clientCluster.ts";

/** The leader's fault: its etcd is killed, or hangs as if its machine had vanished. */
export type Fault = "killed" | "frozen";

/** Three members with certificates as the component makes them, and a folder for clients. */
export class World {
  /** Where clients are installed. */
  readonly folder = mkdtempSync(join(tmpdir(), "etcd-clients-"));
  readonly #cluster = new ClientCluster([`--quota-backend-bytes=${32 << 20}`]);
  #authority: TestCa | undefined;
  #files: Files | undefined;

  /** Starts the members. */
  async start(): Promise<void> {
    const root = await createRootCa("root");
    const clients = await root.authority("clients");
    this.#authority = {
      certificate: root.certificate,
      sign: async (name, addresses) => {
        const key = await generateTestKey();
        const certificate = await clients.sign(name, key, [...addresses, "localhost"]);
        return { certificate, key: key.pem };
      },
    };
    await this.#cluster.start(this.#authority);
    this.#files = this.#cluster.files(await this.#authority.sign("shop", []), clients.selfSigned);
  }

  /** Ends everything. */
  async stop(): Promise<void> {
    await this.#cluster.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Puts the files of a client's certificate where its program reads them. */
  admit(home: string): void {
    if (this.#files === undefined) throw new Error("not started");
    copyFileSync(this.#files.ca, join(home, "ca.crt"));
    copyFileSync(this.#files.certificate, join(home, "client.crt"));
    copyFileSync(this.#files.key, join(home, "client.key"));
  }

  /** The members' endpoints, the leader's first. */
  async endpoints(): Promise<string[]> {
    const leader = await this.#leader();
    return [leader, ...this.#others(leader)].map(({ address }) => `https://${address}:2379`);
  }

  /** Takes the leader down, runs something while another member leads, then brings it back. */
  async withoutLeader(fault: Fault, meanwhile: () => Promise<void>): Promise<void> {
    const { etcd } = this.#cluster;
    const leader = await this.#leader();
    if (fault === "killed") await etcd.stop(leader, "SIGKILL");
    else etcd.signal(leader, "SIGSTOP");
    try {
      await etcd.leading(this.#others(leader));
      await meanwhile();
    } finally {
      if (fault === "frozen") etcd.signal(leader, "SIGCONT");
      else if (this.#authority)
        await this.#cluster.startMember(leader, "existing", this.#authority);
      await etcd.serving(leader);
    }
  }

  /** Runs something while the member with this endpoint hangs. */
  async whileFrozen(endpoint: string, meanwhile: () => Promise<void>): Promise<void> {
    const { etcd, members } = this.#cluster;
    const member = members.find(({ address }) => address === new URL(endpoint).hostname);
    if (member === undefined) throw new Error(`no member has the endpoint ${endpoint}`);
    etcd.signal(member, "SIGSTOP");
    await meanwhile().finally(() => {
      etcd.signal(member, "SIGCONT");
    });
  }

  /** Drops old revisions, and ends the NOSPACE alarm. */
  async reclaimSpace(): Promise<void> {
    const { etcd, members } = this.#cluster;
    const answer = await this.etcdctl("get", "/", "--write-out=json");
    const { revision } = (JSON.parse(answer) as { header: { revision: number } }).header;
    await this.etcdctl("compact", "--physical", String(revision));
    for (const member of members) await etcd.etcdctl(member, "defrag");
    await this.etcdctl("alarm", "disarm");
  }

  /** etcdctl, against the leader. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    return this.#cluster.etcd.etcdctl(await this.#leader(), ...args);
  }

  async #leader(): Promise<ProxiedMember> {
    return (await this.#cluster.etcd.leading(this.#cluster.members)) as ProxiedMember;
  }

  #others(leader: ProxiedMember): readonly ProxiedMember[] {
    return this.#cluster.members.filter((member) => member !== leader);
  }
}
