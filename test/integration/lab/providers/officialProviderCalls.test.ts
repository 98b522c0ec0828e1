/** Tests that the lab answers every call of the official aws provider (officialProviderCalls.txt), in the protocols of its SDK. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { SmithyRpcV2CborProtocol } from "@smithy/core/cbor";
import { execa } from "execa";
import { parse } from "yaml";
import { unknownCalls } from "../../../../lab/cli/officialProvider.ts";
import { accountId, officialCredentials } from "../../../../lab/paths.ts";
import {
  clientsOf,
  eventually,
  region,
  startTestLab,
  type TestLab,
} from "../../../support/lab/frontSupport.ts";

/** Services of the table: the package of their SDK, and the protocol that the provider's SDK, which is Go's, speaks to them. */
const services: Readonly<Record<string, readonly [string, string]>> = {
  autoscaling: ["auto-scaling", "awsQuery"],
  cloudwatch: ["cloudwatch", "rpcv2Cbor"],
  ec2: ["ec2", "ec2Query"],
  elb: ["elastic-load-balancing-v2", "awsQuery"],
  iam: ["iam", "awsQuery"],
  kms: ["kms", "awsJson1_1"],
  route53: ["route-53", "restXml"],
  s3: ["s3", "restXml"],
  sns: ["sns", "awsQuery"],
  ssm: ["ssm", "awsJson1_1"],
  sts: ["sts", "awsQuery"],
};

interface Client {
  readonly send: (command: unknown) => Promise<unknown>;
  readonly config: { readonly protocol: { readonly getShapeId: () => string } };
}
interface Sdk {
  readonly client: Client;
  readonly commands: Readonly<Record<string, new (input: unknown) => unknown>>;
}
const sdks = new Map<string, Sdk>();
let lab: TestLab;

before(async () => {
  lab = await startTestLab();
  for (const [service, [name, protocol]] of Object.entries(services)) {
    const commands = (await import(`@aws-sdk/client-${name}`)) as Sdk["commands"];
    const Client = Object.entries(commands).find(([key]) => /^\w{2,}Client$/.test(key))?.[1];
    assert.ok(Client !== undefined, service);
    const client = new Client({
      ...{ endpoint: lab.lab.endpoint, region, credentials: officialCredentials, maxAttempts: 1 },
      ...(service === "s3" && { forcePathStyle: true }),
      ...(protocol === "rpcv2Cbor" && { protocol: SmithyRpcV2CborProtocol }),
    }) as Client;
    assert.equal(client.config.protocol.getShapeId().split("#")[1], protocol, service);
    sdks.set(service, { client, commands });
  }
});
after(() => lab.stop());

/** A row of the table: a call, its input, and the part of the answer, or the code of the error, that has to come. */
type Row = readonly [call: string, input: unknown, expected: unknown];

/** What `$name` stands for. */
const names = new Map<string, unknown>();
const types = new Map<string, { readonly make: Row[]; readonly remove: Row[] }>();

const table = readFileSync(new URL("officialProviderCalls.txt", import.meta.url), "utf8");
for (const line of table
  .replace(/^#.*\n/gm, "")
  .replace(/\n {4,}/g, " ")
  .split("\n")) {
  const [, name, value = ""] = /^(\$\w+) = (.*)$/.exec(line) ?? [];
  const [, hyphen, call, rest = ""] = /^ {2}(- )?(\w+ \w+)(.*)$/.exec(line) ?? [];
  if (name !== undefined) names.set(name, parse(value));
  else if (call !== undefined) {
    const [input = "", expected = ""] = rest.split(" -> ");
    const calls = [...types.values()].at(-1)?.[hyphen === undefined ? "make" : "remove"];
    calls?.push([call, parse(input) ?? {}, parse(expected) ?? {}]);
  } else if (line !== "") types.set(line, { make: [], remove: [] });
}

/** A value with its names replaced. */
function filled(value: unknown): unknown {
  if (typeof value === "string" && names.has(value)) return filled(names.get(value));
  if (Array.isArray(value)) return value.map(filled);
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, filled(item)]));
}

/** The part of an answer that is looked at; a name that nothing stands for yet gets what is there. */
function partOf(answer: unknown, wanted: unknown): unknown {
  const known = typeof wanted === "string" ? names.get(wanted) : undefined;
  const expected = typeof known === "object" ? known : wanted;
  if (typeof expected === "string" && typeof answer === "string" && expected.startsWith("$")) {
    // Route 53 tells ids with their kind before them, and is asked without.
    const plain = answer.replace(/^\/(hostedzone|change)\//, "");
    if (!names.has(expected)) names.set(expected, plain);
    return plain;
  }
  if (Array.isArray(expected)) {
    const items = (answer ?? []) as unknown[];
    return expected.length === 0
      ? items
      : expected.map((item, index) => partOf(items[index], item));
  }
  if (typeof expected !== "object" || typeof answer !== "object" || !expected || !answer)
    return answer;
  const parts = answer as Readonly<Record<string, unknown>>;
  return Object.fromEntries(
    Object.entries(expected).map(([key, item]) => [key, partOf(parts[key], item)]),
  );
}

/** Makes one call, again until the answer is the one awaited, as the provider does. Returns what is wrong in the end. */
async function problemOf([call, input, expected]: Row): Promise<string[]> {
  const [service = "", operation = ""] = call.split(" ");
  const sdk = sdks.get(service);
  const Command = sdk?.commands[`${operation}Command`];
  assert.ok(sdk !== undefined && Command !== undefined, call);
  let problem = "";
  return eventually(async () => {
    try {
      const answer = await sdk.client.send(new Command(filled(input)));
      assert.deepEqual(partOf(answer, expected), filled(expected));
      return [];
    } catch (error) {
      const { name, message } = error as Error;
      if (name.replace(/Exception$/, "") === expected) return [];
      problem = `${call}: ${name}: ${message}`;
      return undefined;
    }
  }, 3).catch(() => [problem]);
}

async function allAnswered(calls: readonly Row[]): Promise<void> {
  const problems: string[] = [];
  for (const row of calls) problems.push(...(await problemOf(row)));
  assert.deepEqual(problems, []);
}

test("the table has every type that the component makes", () => {
  const golden = new URL("../../../unit/components/golden/default-resources.txt", import.meta.url);
  const made = readFileSync(golden, "utf8").match(/^aws:\S+/gm) ?? [];
  // Only with addresses to tell.
  const wanted = new Set([...made, "aws:sns/topicSubscription:TopicSubscription"]);
  const known = [...types.keys()].filter((type) => type.startsWith("aws:"));
  assert.deepEqual(known.toSorted(), [...wanted].sort());
});

for (const [type, { make }] of types) {
  test(`${type} is made, read and changed`, () => allAnswered(make));
}

/**
 * The tags of a bucket go through S3 Control, whose SDK puts the account before the endpoint's name. That name leads nowhere: the front
 * is the provider's proxy for it.
 */
test("a bucket's tags are read and changed through S3 Control", async () => {
  const { accessKeyId, secretAccessKey } = officialCredentials;
  const { endpoint } = lab.lab;
  const url = `${endpoint.replace("//", `//${accountId}.`)}/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Aofficial`;
  const options = [
    ...["-sS", "--fail-with-body", "--proxy", endpoint, "--aws-sigv4", `aws:amz:${region}:s3`],
    ...["--user", `${accessKeyId}:${secretAccessKey}`, "-H", `x-amz-account-id: ${accountId}`],
    ...["-H", "content-type: application/xml"],
  ];
  const ask = async (...what: string[]) => (await execa("curl", [...options, ...what])).stdout;
  const keys = async () => (await ask(url)).match(/(?<=<Key>)\w+/g);
  assert.deepEqual(await keys(), ["Name"]);
  const tags = "<Tags><Tag><Key>other</Key><Value>1</Value></Tag></Tags>";
  await ask("--data", `<TagResourceRequest>${tags}</TagResourceRequest>`, url);
  assert.deepEqual(await keys(), ["Name", "other"]);
  await ask("-X", "DELETE", `${url}?tagKeys=other`);
  assert.deepEqual(await keys(), ["Name"]);
});

for (const [type, { remove }] of [...types].toReversed()) {
  if (remove.length > 0) test(`${type} is deleted, and gone`, () => allAnswered(remove));
}

test("operations that the front does not know are answered by moto where possible, and listed at the end", async () => {
  const calls = join(lab.folder, "calls.jsonl");
  await allAnswered([["sts GetCallerIdentity", {}, {}]]);
  const none = "The lab's front knew every call of the official aws provider.";
  assert.equal(unknownCalls(calls, ""), none);
  const since = new Date().toISOString();
  assert.equal(unknownCalls(calls, since), undefined);
  await allAnswered([
    ["ec2 DescribeDhcpOptions", {}, {}],
    ["ec2 DescribeDhcpOptions", {}, {}],
    ["ec2 DescribeFastLaunchImages", {}, "InternalFailure"],
    ["ec2 RunInstances", { MinCount: 1, MaxCount: 1, KernelId: "aki-1" }, "LabUnknownParameter"],
  ]);
  assert.match(
    unknownCalls(calls, since) ?? "",
    /does not know \(.*\):\n {2}1 x ec2:DescribeFastLaunchImages: InternalFailure: .*\n {2}1 x ec2:RunInstances: LabUnknownParameter: .*KernelId.*\n {2}2 x ec2:DescribeDhcpOptions: answered by moto$/,
  );
});

test("operations that the front does not know are refused for all other callers", async () => {
  const { ec2 } = clientsOf(lab.lab.endpoint);
  await assert.rejects(ec2.describeDhcpOptions({}), /LabUnknownOperation/);
});
