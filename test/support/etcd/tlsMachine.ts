/** A real etcd member whose TLS files the agent's code installs. */

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  renderMemberConfig,
  type MemberConfig,
} from "../../../components/contract/stored/memberConfig.ts";
import { buildRevocationList } from "../../../scripts/agent/adapters/machine/revocationList.ts";
import { getSerialNumbers } from "../../../scripts/agent/adapters/machine/tlsFiles.ts";
import { config } from "../../unit/agent/config.ts";
import { buildMachineIdentity } from "../agent/agentClients.ts";
import { type RootedAgent, loadAgentAtRoot } from "../agent/agentLibrary.ts";
import { FakeS3 } from "../agent/fakeS3.ts";
import { generateTestKey, type Key } from "../agent/testCertificates.ts";
import { createRootCa, type Root, type SignedAuthority } from "./certificateTree.ts";
import { EtcdProcesses, type Member } from "./etcdProcesses.ts";
import { buildServerFlags } from "./tlsFlags.ts";

type Certificates = Partial<MemberConfig["certificates"]>;

/** A desired state with these certificates. */
function buildState(member: string, certificates: Certificates): MemberConfig {
  const { certificates: usual, initialMembers } = config();
  const others = initialMembers.filter(({ name }) => name !== member);
  return config({ member, initialMembers: others, certificates: { ...usual, ...certificates } });
}

/** A member: its files, and the keys that it keeps. */
export class Machine {
  readonly name: string;
  readonly address: string;
  readonly root: string;
  readonly #agent: RootedAgent;
  readonly #etcd: EtcdProcesses;
  readonly #member: Member;

  constructor(etcd: EtcdProcesses, name: string) {
    this.name = name;
    this.root = join(etcd.folder, name);
    this.#etcd = etcd;
    this.#member = { ...etcd.member(name, "https"), data: join(this.root, "data") };
    this.address = this.#member.address;
    this.#agent = loadAgentAtRoot(this.root);
  }

  file(name: string): string {
    return join(this.root, "etc/etcd/pki", name);
  }

  async install(
    trees: Trees,
    signer: number,
    keys: Keys,
    dropped: readonly number[] = [],
    trusted: readonly Trees[] = [trees],
  ) {
    const { client, peer } = trees;
    const [clientAuthority, peerAuthority] = [client.at(signer), peer.at(signer)];
    const addresses = [this.address, "127.0.0.1"];
    const revoked = dropped.flatMap((each) => [client.at(each), peer.at(each)]);
    const text = {
      clientCa: trusted.map((each) => each.client.root.certificate).join(""),
      peerCa: trusted.map((each) => each.peer.root.certificate).join(""),
      serverCertificate: await clientAuthority.sign(this.name, keys.server, addresses),
      serverKey: keys.server.pem,
      peerCertificate: await peerAuthority.sign(this.name, keys.peer, addresses),
      peerKey: keys.peer.pem,
      agentCertificate: await clientAuthority.sign("etcd-agent", keys.agent),
      agentKey: keys.agent.pem,
    };
    const serials = getSerialNumbers(revoked.map(({ certificate }) => certificate));
    const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
    return this.#agent.installTlsFiles(
      {
        ...(Object.fromEntries(
          Object.entries(text).map(([name, content]) => [name, Buffer.from(content)]),
        ) as Record<keyof typeof text, Buffer>),
        revoked: buildRevocationList(serials),
      },
      owner,
    );
  }

  /** As its converge asks before it drops the first authority. */
  async checkDroppedCaUnused(trees: Trees, roster: readonly Machine[]): Promise<void> {
    const revoked = [trees.client, trees.peer].map((tree) => tree.at(1).certificate);
    await this.checkDrop({ authorities: "2+1" }, { authorities: "2", revoked }, roster);
  }

  async checkDrop(old: Certificates, desired: Certificates, roster: readonly Machine[]) {
    const [from, to] = [buildState(this.name, old), buildState(this.name, desired)];
    const members = roster.map(({ name, address }) => ({
      name,
      address,
      volumeId: "vol-00000001",
    }));
    await this.#agent.checkDroppedCaUnused(from, to, { roster: members });
  }

  /** Takes what the approved state and the newest one revoke; without that, the bucket is down. */
  async applyRevokedClients(approved: string[], wanted: string[] | undefined): Promise<void> {
    const render = (revoked: string[]) => renderMemberConfig(buildState(this.name, { revoked }));
    const [own, newest] = [render(approved), render(wanted ?? [])];
    const folder = join(this.root, "etc/etcd-cluster");
    mkdirSync(join(folder, "config"), { recursive: true });
    writeFileSync(join(folder, "approved"), own.sha256);
    writeFileSync(join(folder, `config/${own.sha256}.json`), own.text);
    const s3 = new FakeS3();
    s3.put(`config/${this.name}/wanted`, `${newest.sha256}\n`);
    s3.put(`config/${this.name}/${newest.sha256}.json`, newest.text);
    s3.storeIsDown = wanted === undefined;
    await s3.start();
    const machine = buildMachineIdentity(this.#agent, this.name, s3.client);
    await this.#agent.applyRevokedClients(machine).finally(() => s3.stop());
  }

  start(machines: readonly Machine[]): void {
    const buildFlags = (side: "client" | "peer", own: string) => [
      ...buildServerFlags(side, {
        ca: this.file(`${side}-ca.crt`),
        certificate: this.file(`${own}.crt`),
        key: this.file(`${own}.key`),
      }),
      `--${side}-crl-file=${this.file("revoked.crl")}`,
    ];
    const initial = machines.map((each) => each.#member);
    const flags = [...buildFlags("client", "server"), ...buildFlags("peer", "peer")];
    this.#etcd.start(this.#member, initial, "new", flags);
  }

  get runs(): boolean {
    return this.#etcd.runs(this.#member);
  }

  async stop(): Promise<void> {
    await this.#etcd.stop(this.#member, "SIGKILL");
  }
}

export interface Keys {
  readonly server: Key;
  readonly peer: Key;
  readonly agent: Key;
}

export async function newKeys(): Promise<Keys> {
  return {
    server: await generateTestKey(),
    peer: await generateTestKey(),
    agent: await generateTestKey(),
  };
}

interface Tree {
  readonly root: Root;
  at(number: number): SignedAuthority;
}

export interface Trees {
  readonly client: Tree;
  readonly peer: Tree;
}

export async function newTree(name: string): Promise<Tree> {
  const root = await createRootCa(`${name} root`);
  const made = [await root.authority(`${name} CA`), await root.authority(`${name} CA 2`)];
  return {
    root,
    at: (number) => {
      const authority = made[number - 1];
      assert.ok(authority !== undefined);
      return authority;
    },
  };
}
