/** Tests how long a restore waits for the members, with a fake ssh, pulumi and AWS. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { decodeRemoteArgv } from "../../../../components/contract/api/agentWire.ts";
import { clusterResources } from "../../../support/operatorStack.ts";
import { callCli } from "../../../support/inProcess/programs.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-restore-wait-"));
const file = (name: string): string => join(folder, name);
const source = { kind: "snapshot", key: `control/sources/${"0".repeat(64)}` };
const record = { clusterUid: "11111111-1111-4111-8111-111111111111", generation: 2, source };
let sourceBytes: number | undefined;

const aws = createServer(({ url = "" }, response) => {
  if (url.includes("control/cluster.json")) {
    response.end(JSON.stringify(record));
  } else if (url.includes(source.key)) {
    const headers = { "content-length": sourceBytes ?? 0 };
    response.writeHead(sourceBytes === undefined ? 403 : 200, headers).end();
  } else {
    response.end(`<R><DescribeAutoScalingGroupsResult><AutoScalingGroups><member><Tags><member>
    <Key>etcd-cluster:cluster</Key><Value>dev</Value></member></Tags></member></AutoScalingGroups>
    </DescribeAutoScalingGroupsResult><GetCallerIdentityResult></GetCallerIdentityResult></R>`);
  }
});
await once(aws.listen(0, "127.0.0.1"), "listening");
after(() => {
  aws.close();
  rmSync(folder, { recursive: true });
});

const programs = {
  ssh: `for word; do :; done; printf '%s\\n' "$word" >> '${file("calls")}'; exec cat '${file("survey")}'`,
  pulumi: `exec cat '${file("state")}'`,
};
for (const [name, text] of Object.entries(programs)) {
  writeFileSync(file(name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
}
const cluster = clusterResources();
const [top] = cluster;
const createChild = (type: string, parent: string | undefined) => {
  const urn = `urn:pulumi:dev::etcd-cluster::${type}::etcd`;
  return { ...top, type, urn, parent, id: "dev-bucket" };
};
const part = createChild("etcd-cluster:index:BackupBucket", top?.urn);
const resources = [...cluster, part, createChild("aws:s3/bucket:Bucket", part.urn)];
writeFileSync(file("state"), JSON.stringify({ deployment: { resources } }));
const survey = { cluster: "dev", generation: 2, roster: ["m1", "m2"], sees: [], canAttest: true };
writeFileSync(file("survey"), JSON.stringify({ ...survey, hasQuorum: false, isRestoring: true }));

/** Resumes a restore whose source has this size, and returns the minutes that `verify` is given. */
async function readWaitMinutes(bytes: number | undefined, ...flags: string[]): Promise<number> {
  sourceBytes = bytes;
  writeFileSync(file("calls"), "");
  const { stderr } = await callCli(["restore", ...flags], {
    env: {
      PATH: `${folder}:${process.env["PATH"]}`,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
      AWS_REGION: "eu-central-1",
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
    },
  });
  const calls = readFileSync(file("calls"), "utf8").split("\n").map(decodeRemoteArgv);
  const verify = calls.find(([, command]) => command === "verify");
  assert.ok(verify, stderr);
  return Math.round(Number(verify.at(-1)) / 60);
}

test("the wait grows with the restored data", async () => {
  assert.equal(await readWaitMinutes(2 ** 20), 15);
  assert.equal(await readWaitMinutes(2 * 2 ** 30), 15 + 2 * 90);
});

test("data of unknown size gets the wait of the largest database", async () => {
  assert.equal(await readWaitMinutes(undefined), 15 + 8 * 90);
});

test("the operator's own timeout is kept", async () => {
  assert.equal(await readWaitMinutes(2 * 2 ** 30, "--timeout-seconds", "900"), 15);
});
