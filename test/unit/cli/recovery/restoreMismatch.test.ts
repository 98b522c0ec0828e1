/** Tests that the plan of a restore names a replay that differs, with a fake ssh, pulumi and AWS. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { clusterResources } from "../../../support/operatorStack.ts";
import { callCli } from "../../../support/inProcess/programs.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-restore-plan-"));
const file = (name: string): string => join(folder, name);
const aws = createServer((_, response) => {
  response.end(`<R><DescribeAutoScalingGroupsResult><AutoScalingGroups><member><Tags><member>
    <Key>etcd-cluster:cluster</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups>
    </DescribeAutoScalingGroupsResult><GetCallerIdentityResult></GetCallerIdentityResult></R>`);
});
await once(aws.listen(0, "127.0.0.1"), "listening");
after(() => {
  aws.close();
  rmSync(folder, { recursive: true });
});

const programs = {
  ssh: `for word; do case "$word" in m[12]) exec cat '${folder}'/"$word";; esac; done`,
  pulumi: `exec cat '${file("state")}'`,
};
for (const [name, text] of Object.entries(programs)) {
  writeFileSync(file(name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
}
writeFileSync(file("state"), JSON.stringify({ deployment: { resources: clusterResources() } }));

/** One answer to `survey`, `moment` and `prepare`. */
const answer = {
  cluster: "dev",
  generation: 1,
  roster: ["m1", "m2"],
  hasQuorum: true,
  isRestoring: false,
  sees: ["m1", "m2"],
  copy: "backups/m1/x.db",
  upTo: 57,
  revision: 12,
  lost: { revisions: 0, keys: 0, generations: 0, isMore: false },
  source: { key: "control/sources/0", sha256: "0".repeat(64) },
};

/** The warnings in the plan. m2 runs but cannot attest, so the restore ends after its plan. */
async function listWarnings(added: object, ...args: readonly string[]): Promise<string[]> {
  writeFileSync(file("m1"), JSON.stringify({ ...answer, ...added, canAttest: true }));
  writeFileSync(file("m2"), JSON.stringify({ ...answer, ...added, canAttest: false }));
  const { stdout, stderr } = await callCli(["restore", ...args], {
    env: {
      PATH: `${folder}:${process.env["PATH"]}`,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
      AWS_REGION: "eu-central-1",
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
    },
  });
  assert.match(stdout, "hasQuorum" in added ? /^ {2}1\. stop/m : /^ {2}1\. take a backup/m, stderr);
  return stdout.split("\n").filter((line) => line.startsWith("WARNING"));
}

const consequence =
  "Acknowledged writes may be missing, and refused ones present. A backup alone (--copy) is not replayed";

test("a dry run names a difference before the restore point", async () => {
  const mismatch = { index: 57, replayed: 12, live: 36 };
  assert.deepEqual(await listWarnings({ mismatch }, "--before-revision", "13"), [
    `WARNING: the replay differs from what the cluster had: after log entry 57 it is at revision 12, and the cluster was at least at 36. ${consequence}`,
  ]);
});

test("a difference that shows while the data is prepared is named before the switch", async () => {
  const args = ["--copy", "journal/m1/x.log", "--confirm", "dev"];
  assert.deepEqual(await listWarnings({ replayMismatch: "it differs" }, ...args), [
    `WARNING: it differs. ${consequence}`,
  ]);
  assert.deepEqual(await listWarnings({}, ...args), []);
});

test("the plan that continues a stopped recovery says what has stopped it", async () => {
  const rollCall = { phase: "rollCall", epoch: 2, attested: [], unaccounted: [], candidates: [] };
  const down = { ...rollCall, hasQuorum: false };
  assert.deepEqual(await listWarnings({ ...down, isReplayWrong: true }), [
    `WARNING: m1 has found that the replay differs from what the cluster had. ${consequence}`,
  ]);
  assert.deepEqual(await listWarnings(down), []);
});
