/** Tests what `etcd-cluster explain-denied` prints, with a stand-in for STS. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, mock, test } from "node:test";
import { STS } from "@aws-sdk/client-sts";
import { runExplainDeniedCommand } from "../../../../scripts/cli/commands/explainDenied.ts";
import { capture } from "../capture.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-denied-"));
after(() => {
  rmSync(folder, { recursive: true });
});

const explainOutput = (lines: readonly string[], json = false): Promise<string> =>
  explainFile(lines.join("\n"), json);

async function explainFile(content: string | Buffer, json = false): Promise<string> {
  const file = join(folder, "up.log");
  writeFileSync(file, content);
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
    "no denial was recognised in this output. Use the saved output, not a pasted copy. If the run failed, read its last lines; AWS's errors may be on standard error (2>&1)\n",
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

describe("a saved or pasted log gives the same result as the clean one", () => {
  const user = "User: arn:aws:sts::123456789012:assumed-role/deploy/ada is not authorized to";
  const log = `Diagnostics:
  aws:ec2:Volume (etcd-m1):
    error: 1 error occurred:
    \t* creating EBS Volume: api error UnauthorizedOperation: You are not authorized to perform this operation. ${user} perform: ec2:CreateVolume on resource: arn:aws:ec2:eu-central-1:123456789012:volume/* with an explicit deny in a service control policy. Encoded authorization failure message: ${"aB3_c-9xY".repeat(45)}

  aws:s3:Bucket (café):
    error: creating S3 Bucket (café): api error AccessDenied: ${user} perform: s3:CreateBucket on resource: "arn:aws:s3:::shop" because no identity-based policy allows the s3:CreateBucket action
    ${expired}
    \t${denied}
    error: update failed
`;

  async function assertSameResult(changed: string): Promise<void> {
    const decode = mock.method(
      STS.prototype,
      "decodeAuthorizationMessage",
      (input: { EncodedMessage: string }) =>
        Promise.resolve({ DecodedMessage: JSON.stringify(input) }),
    );
    try {
      const expected = await explainFile(log);
      assert.match(expected, /"Action":"s3:CreateBucket","Resource":"arn:aws:s3:::shop"/);
      assert.equal(await explainFile(changed), expected);
    } finally {
      decode.mock.restore();
    }
  }

  for (const [name, changed] of Object.entries({
    "a byte order mark": `\ufeff${log}`,
    CRLF: log.replaceAll("\n", "\r\n"),
  })) {
    test(name, () => assertSameResult(changed));
  }

  test("another encoding is refused", async () => {
    for (const bytes of [Buffer.from(`\ufeff${log}`, "utf16le"), Buffer.from(log, "latin1")]) {
      const file = join(folder, "up.log");
      writeFileSync(file, bytes);
      const message = `${file} is not UTF-8: save it as UTF-8`;
      await assert.rejects(runExplainDeniedCommand(file), { message });
    }
  });
});

test("each line is a message of its own", async () => {
  const upload = (name: string): string =>
    `upload failed: ./${name} to s3://shop/${name} An error occurred (AccessDenied) when calling the PutObject operation: Access Denied`;
  const stamped = [
    "2026-12-17T15:03:10Z error: reading S3 Bucket (shop): api error AccessDenied: Access Denied",
    "2026-12-17T15:03:11Z error: creating EC2 VPC: api error VpcLimitExceeded: too many VPCs here",
    "2026-12-17T15:03:12Z Resources:",
  ];
  for (const [lines, denials, otherErrors] of [
    [["a", "b", "c"].map(upload), ["a", "b", "c"].map(upload), []],
    [stamped, [stamped[0]], [stamped[1]]],
  ] as const) {
    const found = JSON.parse(await explainOutput(lines, true)) as {
      denials: { message: string }[];
      otherErrors: string[];
    };
    assert.deepEqual(
      [found.denials.map(({ message }) => message), found.otherErrors],
      [denials, otherErrors],
    );
  }
});
