/** Tests what `etcd-cluster explain-denied` prints, with a stand-in for STS. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { STS } from "@aws-sdk/client-sts";
import { runExplainDeniedCommand } from "../../../../scripts/cli/commands/explainDenied.ts";
import { capture } from "../capture.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-denied-"));
after(() => {
  rmSync(folder, { recursive: true });
});

async function explainOutput(lines: readonly string[], json = false): Promise<string> {
  const file = join(folder, "up.log");
  writeFileSync(file, lines.join("\n"));
  const { result, text } = await capture(() => runExplainDeniedCommand(file, json));
  assert.equal(result, 0);
  return text;
}

const denied =
  "* creating S3 Bucket (shop): operation error S3: CreateBucket, https response error StatusCode: 403, RequestID: 7D1E, HostID: x, api error AccessDenied: Access Denied";
const expired =
  "error: retrieving account information: api error ExpiredToken: The security token included in the request is expired";
const description =
  "denied. Remedy: AWS names no policy. Unless its message gives another reason, check the policies of the role or user, its permissions boundary, and the policies of the resource, the VPC endpoint and the organisation";
const output = [
  "  aws:s3:Bucket (shop):",
  "    \u001b[31merror: \u001b[0m1 error occurred:",
  `    \t${denied}\u001b[0m`,
  `    ${expired}`,
  "    error: update failed",
];

test("a denial and the other errors are shown as they came", async () => {
  assert.equal(
    await explainOutput(output),
    `${denied}\n  ${description}\n\nThese errors were not recognised as denials:\n${expired}\n`,
  );
  assert.deepEqual(JSON.parse(await explainOutput(output, true)), {
    denials: [{ message: denied, description, statements: [] }],
    otherErrors: [expired],
  });
});

test("without a denial, nothing is declared to be in order", async () => {
  assert.equal(
    await explainOutput([`${expired}\u0007`]),
    `These errors were not recognised as denials:\n${expired}\\u{7}\n`,
  );
  assert.equal(
    await explainOutput(["something else"]),
    "no denial was recognised in this output. If the run failed, read its last lines; AWS's errors may be on standard error (2>&1)\n",
  );
});

test("what EC2 only encodes is decoded, and an unknown answer is shown as it came", async (context) => {
  const resource = "arn:aws:ec2:eu-central-1:123456789012:volume/*";
  const answers = [
    { matchedStatements: { items: [] }, context: { action: "ec2:CreateVolume", resource } },
    { future: true },
  ];
  context.mock.method(STS.prototype, "decodeAuthorizationMessage", () =>
    Promise.resolve({ DecodedMessage: JSON.stringify(answers.shift()) }),
  );
  const line =
    "UnauthorizedOperation: You are not authorized to perform this operation. Encoded authorization failure message: aBc";
  for (const decoded of [
    `The denied call: ec2:CreateVolume on ${resource}`,
    `AWS's decoded reason: {"future":true}`,
  ]) {
    assert.equal(await explainOutput([line]), `${line}\n  ${description}\n  ${decoded}\n`);
  }
});
