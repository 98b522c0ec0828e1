/** Tests that two of five real etcds join again after they lose their data at the same time. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { bundleAndLoad } from "../../support/agent/agentLibrary.ts";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { eventually } from "../../support/poll.ts";

const cluster = new UpkeepCluster(5, 2 ** 28);
const roster = cluster.members;
const record = { initial: [], roster, token: "test-1" };

type Roster = typeof roster;

/** An entry of etcd's list. */
interface Listed {
  readonly id: string;
  readonly isLearner: boolean;
}

/** What they read of a member's configuration. */
interface Config {
  readonly member: string;
  readonly address: string;
  readonly etcd: { readonly environment: Readonly<Record<string, string>> };
}

/** The agent's functions under test. */
interface Library {
  readonly readAgentTls: () => Promise<object>;
  readonly queryPeerMemberLists: (
    addresses: readonly string[],
    tls: object,
  ) => Promise<readonly object[]>;
  readonly comparePeerKeys: (
    member: string,
    roster: Roster,
    list: object,
    tls: object,
  ) => Promise<{ readonly othersAgree: boolean }>;
  readonly reAddAsLearner: (
    config: Config,
    roster: Roster,
    tls: object,
  ) => Promise<readonly Listed[]>;
  readonly promoteLearner: (
    config: Config,
    roster: Roster,
    tls: object,
    id: string,
  ) => Promise<string | undefined>;
  readonly renderEtcdEnvironment: (
    config: Config,
    of: typeof record,
    startAs: { readonly among: readonly Listed[] },
  ) => string;
}

const library = (member: string): Library =>
  bundleAndLoad(
    [
      "scripts/agent/adapters/etcd/client",
      "scripts/agent/adapters/machine/etcdEnvironment",
      "scripts/agent/member/learner",
      "scripts/agent/member/peers",
    ],
    cluster.root(member),
  ) as Library;

const configOf = (member: string): Config => {
  const { address } = roster.find(({ name }) => name === member) ?? assert.fail(member);
  return { member, address, etcd: { environment: {} } };
};

/** Whether a member may give up what it has. */
async function mayGiveUp(member: string): Promise<boolean> {
  const {
    readAgentTls: agentTls,
    queryPeerMemberLists: confirmedByOthers,
    comparePeerKeys: compareOthers,
  } = library(member);
  const tls = await agentTls();
  const others = roster.filter(({ name }) => name !== member).map(({ address }) => address);
  const [list = assert.fail("no quorum")] = await confirmedByOthers(others, tls);
  return (await compareOthers(member, roster, list, tls)).othersAgree;
}

/** What an agent does on an empty volume, until the member has its vote. */
async function comeBack(member: string): Promise<void> {
  const {
    readAgentTls: agentTls,
    renderEtcdEnvironment: etcdEnvironmentFile,
    promoteLearner: promote,
    reAddAsLearner: replaceByLearner,
  } = library(member);
  const [tls, config] = [await agentTls(), configOf(member)];
  for (;;) {
    rmSync(join(cluster.root(member), "var/lib/etcd/data"), { recursive: true, force: true });
    const among = await eventually(() => replaceByLearner(config, roster, tls));
    const text = etcdEnvironmentFile(config, record, { among });
    cluster.startEtcd(member, /^ETCD_INITIAL_CLUSTER=(.*)$/m.exec(text)?.[1] ?? "");
    const id = among.find(({ isLearner }) => isLearner)?.id ?? "";
    const voted = await eventually(async () => {
      const refusal = await promote(config, roster, tls, id);
      if (refusal !== undefined && !cluster.hasEnded(member)) throw new Error(refusal);
      return refusal === undefined;
    });
    if (voted) return;
  }
}

describe("two of five members that lose their data at once", { timeout: 300_000 }, () => {
  before(() => cluster.start());
  after(() => cluster.stop());

  it("set it aside while a quorum of the others agrees", async () => {
    await cluster.write("m1", "a", "1");
    for (const name of ["m4", "m5"]) await cluster.kill(name);
    assert.deepEqual(await Promise.all(["m4", "m5"].map(mayGiveUp)), [true, true]);
  });

  it("come back one after the other, although etcd no longer lists either", async () => {
    const list = await cluster.etcdctl("m1", "member", "list");
    for (const [, id = ""] of list.matchAll(/^(\w+), started, m[45],/gm)) {
      await cluster.etcdctl("m1", "member", "remove", id);
    }
    await Promise.all(
      ["m4", "m5"].map(async (name) => {
        await comeBack(name);
        await cluster.serving(name);
        assert.match(await cluster.etcdctl(name, "get", "a"), /1/);
      }),
    );
  });
});
