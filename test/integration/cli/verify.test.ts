/** Tests `verify` against real etcds and the delivered agent. `pulumi` and `ssh` are stand-ins. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { UpkeepCluster } from "../../support/agent/upkeepCluster.ts";
import { buildStateWithOutputs, hostKey, outputs } from "../../support/operatorStack.ts";
import { callCli } from "../../support/inProcess/programs.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const cluster = new UpkeepCluster(3, 2 ** 26);
await cluster.start();
after(() => cluster.stop());
await cluster.write("m1", "balance", "RIGHT-VALUE");

const names = cluster.members.map(({ name }) => name);
const bin = cluster.root("operator");
const callsFile = join(bin, "calls");
const state = buildStateWithOutputs({
  ...outputs,
  bastionHost: "",
  bastionHostKey: "",
  members: cluster.members.map((each) => ({ ...each, zone: "eu-central-1a", groupName: "dev" })),
  memberHostKeys: Object.fromEntries(names.map((name) => [name, hostKey(name)])),
});
const ssh = `#!/usr/bin/env python3
import base64, json, os, sys
if sys.argv[-1] == "true": sys.exit(0)
member = next(word for word in sys.argv if word in ${JSON.stringify(names)})
argv = json.loads(base64.b64decode(sys.argv[-1].split()[-1]))
print(member, *argv[1:], file=open("${callsFile}", "a"), flush=True)
if member == os.environ.get("UNREACHABLE"): sys.exit(255)
if "OLDER_AGENTS" in os.environ: argv = [word.replace("--hashes", "--unknown") for word in argv]
os.environ["ETCD_AGENT_ROOT"] = "${cluster.root("")}/" + member
os.execv("${process.execPath}", ["node", "${cluster.agentProgram}", *argv[1:]])
`;
mkdirSync(bin);
writeFileSync(join(bin, "state.json"), JSON.stringify(state));
writeFileSync(join(bin, "pulumi"), `#!/bin/sh\ncat ${bin}/state.json\n`, { mode: 0o700 });
writeFileSync(join(bin, "ssh"), ssh, { mode: 0o700 });

async function countHashes(name: string): Promise<number> {
  const text = await (await fetch(`http://${cluster.addressOf(name)}:2381/metrics`)).text();
  return Number(/^etcd_mvcc_hash_rev_duration_seconds_count (.*)$/m.exec(text)?.[1]);
}

const getHashesFile = (name: string): string =>
  join(cluster.root(name), "run/etcd-cluster/hashes.json");

/**
 * Returns the exit code, each member's failure, and how often each etcd has hashed its keys.
 * @param shared the result of an earlier comparison, which only m1 has
 */
async function runVerify(seconds: number, variables: Record<string, string> = {}, shared?: string) {
  for (const file of [callsFile, ...names.map(getHashesFile)]) rmSync(file, { force: true });
  if (shared !== undefined) writeFileSync(getHashesFile("m1"), shared);
  const before = await Promise.all(names.map(countHashes));
  const argv = ["verify", "--json", "--timeout-seconds", String(seconds)];
  const env = {
    ...cluster.environment("m1"),
    ...variables,
    PATH: `${bin}:${process.env["PATH"] ?? ""}`,
  };
  const { exitCode, stdout } = await callCli(argv, { env });
  const { members } = JSON.parse(stdout) as { members: { failure?: string }[] };
  const hashes = await Promise.all(
    names.map(async (name, at) => (await countHashes(name)) - (before[at] ?? NaN)),
  );
  return { exitCode, failures: members.map(({ failure }) => failure), hashes };
}

const noFailures = [undefined, undefined, undefined];

test("each member of a healthy cluster hashes its keys once", async () => {
  assert.deepEqual(await runVerify(120), { exitCode: 0, failures: noFailures, hashes: [1, 1, 1] });
});

test("agents that cannot leave the hashes out all compare them", beforeRelease, async () => {
  assert.deepEqual(await runVerify(120, { OLDER_AGENTS: "yes" }), {
    exitCode: 0,
    failures: noFailures,
    hashes: [3, 3, 3],
  });
});

test("no member is verified while one has a wrong value, even if the first is not reached", async () => {
  await runVerify(120);
  const earlier = JSON.parse(readFileSync(getHashesFile("m1"), "utf8")) as object;
  // A snapshot makes etcd commit its database.
  await cluster.etcdctl("m3", "snapshot", "save", join(bin, "saved.db"));
  await cluster.kill("m3");
  const file = join(cluster.root("m3"), "var/lib/etcd/data/member/snap/db");
  writeFileSync(file, readFileSync(file, "latin1").replaceAll("RIGHT-", "WRONG-"), "latin1");
  cluster.startEtcd("m3");
  for (const name of names) await cluster.serving(name);
  const describeDifference = (other: string, own: string): string =>
    `${other}: its data differs from that of ${own} at the same revision`;
  const others = [describeDifference("m3", "m2"), describeDifference("m1", "m3")];
  const all = await runVerify(3, {}, JSON.stringify({ ...earlier, expiresAt: 1e12 }));
  assert.deepEqual([all.exitCode, all.failures], [3, [describeDifference("m3", "m1"), ...others]]);
  const withoutFirst = await runVerify(3, { UNREACHABLE: "m1" });
  assert.deepEqual([withoutFirst.exitCode, withoutFirst.failures.slice(1)], [3, others]);
});

test("the others get no more time once the first has used it up", beforeRelease, async () => {
  await runVerify(3);
  const calls = readFileSync(callsFile, "utf8").split("\n");
  assert.deepEqual(
    calls.filter((call) => call.startsWith("m2 ")),
    ["m2 verify --timeout-seconds 3 --hashes no", "m2 verify --timeout-seconds 1"],
  );
});
