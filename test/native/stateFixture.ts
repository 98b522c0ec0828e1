/** Records and reads what earlier versions stored: the Pulumi state, and the data in the bucket. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gunzipSync, gzipSync } from "node:zlib";

import { S3 } from "@aws-sdk/client-s3";
import { execa } from "execa";

import { ensureEnvironment } from "../../lab/cli/environment.ts";
import { adminCredentials, frontEndpoint } from "../../lab/paths.ts";
import { repository } from "../../lab/toolchain/engine.ts";

/**
 * A recording of a cluster made by an earlier version of the program: the stack's state, and the cluster's control documents. `node
 * test/native/stateFixture.ts` records one of the present version.
 */
export interface PastCluster {
  readonly state: PastState;
  /** Objects below `control/` in the backup bucket, by their keys. */
  readonly control: Readonly<Record<string, string>>;
}

/** The parts of `pulumi stack export` that are used here. */
export interface PastState {
  readonly version: number;
  readonly deployment: {
    readonly resources: readonly {
      readonly urn: string;
      readonly type: string;
      readonly id?: string;
      readonly inputs?: Readonly<Record<string, unknown>>;
    }[];
  };
}

/** Where the recorded clusters are. */
export const pastFolder = join(repository, "test", "fixtures", "states");

/** Where the backups and logs of the recorded clusters are. */
export const pastBuckets = join(repository, "test", "fixtures", "buckets");

/** What is written to a cluster before its bucket is recorded: one key before the last backup, and the rest only in the log. */
const writes = [
  ["etcdctl", "ARGS=put /app/backed-up one"],
  ["backup"],
  ["etcdctl", "ARGS=put /app/logged two"],
  ["etcdctl", "ARGS=del /app/backed-up"],
];

/** Reads the objects of a recorded bucket, by their keys. */
export function readPastBucket(file: string): Map<string, Buffer> {
  const text = gunzipSync(readFileSync(join(pastBuckets, file))).toString();
  const objects = Object.entries(JSON.parse(text) as Record<string, string>);
  return new Map(objects.map(([key, base64]) => [key, Buffer.from(base64, "base64")]));
}

/** Facts of a resource that no preview looks at. */
const idle = ["created", "modified", "sourcePosition", "stackTrace"];

/** How a URN is written in the file: they are long, and every resource names dozens. */
const reference = /"@(\d+)"/g;

/** A recorded cluster as text: one resource a line, without any secret or path of the machine it was recorded on. */
export function written(past: PastCluster): string {
  const urns = past.state.deployment.resources.map(({ urn }) => urn);
  const { resources, ...deployment } = past.state.deployment;
  const lines = resources.map((each) =>
    JSON.stringify(Object.fromEntries(Object.entries(each).filter(([key]) => !idle.includes(key)))),
  );
  const short = new Map(urns.map((urn, index) => [JSON.stringify(urn), `"@${index}"`]));
  const text = lines.join(",\n").replace(/"urn:[^"]*"/g, (urn) => short.get(urn) ?? urn);
  const head = JSON.stringify({
    urns,
    control: past.control,
    deployment: withoutProvider(deployment),
  });
  return `${head.slice(0, -1)},"resources":[\n${harmless(text)}\n]}\n`;
}

/** Secrets are recorded in clear, as stand-ins, so there is nothing to decrypt. */
function withoutProvider(deployment: object): object {
  return Object.fromEntries(
    Object.entries(deployment).filter(([key]) => key !== "secrets_providers"),
  );
}

/** Every private key becomes a stand-in of the same form, the same one wherever it appears. */
function harmless(text: string): string {
  const known = new Map<string, number>();
  const standIn = (_all: string, kind: string, body: string): string => {
    const key = body.replace(/\\+n/g, "");
    const number = known.get(key) ?? known.size + 1;
    known.set(key, number);
    const newline = /^\\+n/.exec(body)?.[0] ?? "";
    const nothing = Buffer.from(`stand-in of key ${number}`).toString("base64");
    return `-----BEGIN ${kind}-----${newline}${nothing}${newline}-----END ${kind}-----`;
  };
  return text
    .replace(/-----BEGIN ([A-Z ]*PRIVATE KEY)-----(.*?)-----END \1-----/g, standIn)
    .replace(/"path":"\/[^"]*\/([^"/]+)"/g, '"path":"$1"');
}

/** Reads a recorded cluster. */
export function readPast(file: string): PastCluster {
  const text = readFileSync(join(pastFolder, file), "utf8");
  const { urns } = JSON.parse(text) as { urns: string[] };
  const full = text.replace(reference, (_all, index: string) =>
    JSON.stringify(urns[Number(index)]),
  );
  const { control, deployment, resources } = JSON.parse(full) as {
    control: Record<string, string>;
    deployment: object;
    resources: PastState["deployment"]["resources"];
  };
  return { control, state: { version: 3, deployment: { ...deployment, resources } } };
}

/** What decides how a cluster is made. */
const program = ["components", "config.ts", "index.ts", "scripts/agent", "scripts/*.sh"];

/** Brings `dev` up in the lab and records it, under the name of the commit that last changed the program. */
async function record(): Promise<string> {
  await execa("make", ["up", "STACK=dev"], { cwd: repository, stdout: 2, stderr: "inherit" });
  const env = await ensureEnvironment("dev", (line) => process.stderr.write(`${line}\n`));
  const git = await execa("git", ["log", "-1", "--format=%h", "--abbrev=7", "--", ...program], {
    cwd: repository,
  });
  const exported = await execa("pulumi", ["stack", "export", "--show-secrets"], {
    cwd: repository,
    env,
  });
  const state = JSON.parse(exported.stdout) as PastState;
  const file = join(pastFolder, `${git.stdout}.json`);
  mkdirSync(pastFolder, { recursive: true });
  const bucket = bucketOf(state);
  writeFileSync(file, written({ state, control: await objects(bucket, ["control/"], "utf8") }));
  for (const words of writes) await execa("make", words, { cwd: repository });
  // The log's lasting copy follows within a minute.
  await sleep(65_000);
  const data = await objects(bucket, ["control/cluster.json", "backups/", "journal/"], "base64");
  mkdirSync(pastBuckets, { recursive: true });
  writeFileSync(join(pastBuckets, `${git.stdout}.json.gz`), gzipSync(JSON.stringify(data)));
  return file;
}

/** The backup bucket's name. */
export function bucketOf(state: PastState): string {
  const bucket = state.deployment.resources.find(({ type }) => type === "aws:s3/bucket:Bucket");
  if (bucket?.id === undefined) throw new Error("the state has no bucket: was `make up` complete?");
  return bucket.id;
}

async function objects(
  Bucket: string,
  prefixes: readonly string[],
  encoding: "utf8" | "base64",
): Promise<Record<string, string>> {
  const s3 = new S3({
    endpoint: frontEndpoint,
    region: "eu-central-1",
    forcePathStyle: true,
    credentials: adminCredentials,
  });
  const lists = await Promise.all(prefixes.map((Prefix) => s3.listObjectsV2({ Bucket, Prefix })));
  const read = async ({ Key = "" }): Promise<[string, string]> => {
    const { Body } = await s3.getObject({ Bucket, Key });
    return [Key, (await Body?.transformToString(encoding)) ?? ""];
  };
  return Object.fromEntries(
    await Promise.all(lists.flatMap(({ Contents = [] }) => Contents.map(read))),
  );
}

if (import.meta.main) {
  process.stdout.write(`${await record()} is written. The cluster still runs: make down\n`);
}
