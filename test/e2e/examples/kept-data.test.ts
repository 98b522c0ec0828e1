/**
 * Tests that examples/existing-vpc, destroyed by the runbook, leaves data that the bucket's name is
 * enough to read, and that the runbook stops the example of 0.5.0, which did not retain its key.
 */

import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { KMS } from "@aws-sdk/client-kms";
import { S3 } from "@aws-sdk/client-s3";
import { z } from "zod";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { waitFor } from "../../support/poll.ts";
import { must, run, type Outcome } from "../lab/support.ts";
import { readSteps, unattended } from "../runbooks/rehearsals.ts";
import { account, customerKeys } from "./harness/account.ts";
import { example } from "./harness/example.ts";
import { exampleFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";

const project = join(exampleFolder, "existing-vpc");
const [earlierCommit, programFiles] = ["0bea9462", ["index.ts", "diskKey.ts"]];

const [, preparation = "", destruction = ""] = readSteps(
  "runbooks/destroy.md#destroy-a-cluster-and-bring-its-data-back",
).map(({ commands }) =>
  commands
    .trimEnd()
    .split("\n")
    .map((line) => unattended(line, "shared"))
    .join("\n"),
);

/** What the test learns before the destroy. */
const kept = { bucket: "", keyArn: "", configuration: [] as unknown[] };

/** Runs commands in the project, or in another folder with nothing but AWS credentials. */
async function paste(stack: ExampleStack, block: string, folder?: string): Promise<Outcome> {
  const packed = join(dirname(stack.folder), "node_modules/.bin");
  const PATH = [packed, stack.environment["PATH"], await ensureDefaultEtcd()].join(":");
  const start = folder === undefined ? "" : 'unset "${!PULUMI_@}"\n';
  return run("bash", ["-euo", "pipefail", "-c", start + block], {
    cwd: folder ?? stack.folder,
    env: { ...stack.environment, PATH },
    timeoutSeconds: 900,
  });
}

async function mustPaste(...args: Parameters<typeof paste>): Promise<Outcome> {
  const outcome = await paste(...args);
  assert.equal(outcome.code, 0, `${args[1]}\n${outcome.stdout}\n${outcome.stderr}`);
  return outcome;
}

async function readBucketConfiguration(Bucket: string): Promise<unknown[]> {
  const s3 = new S3();
  const configuration = [
    (await s3.getBucketLifecycleConfiguration({ Bucket })).Rules,
    (await s3.getBucketVersioning({ Bucket })).Status,
    (await s3.getBucketEncryption({ Bucket })).ServerSideEncryptionConfiguration,
    (await s3.getBucketPolicy({ Bucket })).Policy,
    (await s3.getPublicAccessBlock({ Bucket })).PublicAccessBlockConfiguration,
  ];
  assert.equal(configuration.indexOf(undefined), -1);
  return configuration;
}

async function installEarlierProgram(stack: ExampleStack): Promise<void> {
  for (const file of programFiles) {
    const { stdout } = await must("git", [
      "show",
      `${earlierCommit}:examples/existing-vpc/${file}`,
    ]);
    writeFileSync(join(stack.folder, file), `${stdout}\n`);
  }
  await stack.set("deletionProtection", "true");
}

async function assertStoppedUntilRetained(stack: ExampleStack, t: TestContext): Promise<void> {
  const before = await account();
  const { code, stdout, stderr } = await paste(stack, destruction);
  t.diagnostic(stderr);
  assert.deepEqual([code, stdout], [1, ""], stderr);
  assert.match(stderr, /::aws:kms\/key:Key::disks\n +add `retainOnDelete: true` to its resource/);
  assert.deepEqual(await account(), before);

  const file = join(stack.folder, "diskKey.ts");
  const advised = "  }, { retainOnDelete: true });\n}";
  writeFileSync(file, readFileSync(file, "utf8").replace("  });\n}", advised));
  await mustPaste(stack, "pulumi up --yes\netcd-cluster settings deletionProtection=true");
}

/** The runbook's `pulumi up` applies today's example, so its check judges that one's options. */
async function destroyByRunbook(stack: ExampleStack): Promise<void> {
  for (const file of programFiles) cpSync(join(project, file), join(stack.folder, file));
  kept.keyArn = z.string().parse((await stack.outputs())["keyArn"]);
  await stack.etcdctl("put", "last-write", "before the destroy");
  const { stdout } = await mustPaste(stack, `${preparation}\necho "$old"`);
  kept.bucket = stdout.split("\n").at(-1) ?? "";
  kept.configuration = await readBucketConfiguration(kept.bucket);
  await waitFor("m1's first stored log", 180, async () => {
    const { Contents } = await new S3().listObjectsV2({ Bucket: kept.bucket, Prefix: "logs/m1/" });
    return Contents?.[0];
  });
  await mustPaste(stack, destruction);
}

/** Returns the number of backups. */
async function assertReadable(stack: ExampleStack, t: TestContext): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-empty-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const read = async (line: string): Promise<string> => {
    const { stdout, stderr } = await mustPaste(stack, `old=${kept.bucket}\n${line}`, folder);
    t.diagnostic(`${line}\n${stderr}\n${stdout.slice(0, 1500)}`);
    return stdout;
  };
  const table = await read('etcd-cluster backup list --from "$old"');
  const { backups } = z
    .object({ backups: z.array(z.object({ key: z.string(), revision: z.number() })).min(1) })
    .parse(JSON.parse(await read('etcd-cluster backup list --from "$old" --json')));
  assert.equal(table.split("\n").length, backups.length + 1);
  await read('etcd-cluster backup download --from "$old" --output last.db');
  await read("etcdutl snapshot status last.db");
  const status = z
    .object({ revision: z.number() })
    .parse(JSON.parse(await read("etcdutl snapshot status last.db --write-out json")));
  assert.equal(status.revision, backups[0]?.revision);
  assert.ok(readFileSync(join(folder, "last.db")).includes("before the destroy"));
  assert.match(await read('etcd-cluster logs m1 --from "$old"'), /\betcd\b/);
  assert.match(await read('etcd-cluster events --from "$old" --since 90d'), /\bm[123]\b/);
  return backups.length;
}

async function readAndPurge(stack: ExampleStack, t: TestContext): Promise<void> {
  assert.deepEqual(await customerKeys(), [kept.keyArn]);
  assert.deepEqual(await readBucketConfiguration(kept.bucket), kept.configuration);
  const count = await assertReadable(stack, t);

  const { stdout, stderr } = await mustPaste(stack, "etcd-cluster purge shared --confirm shared");
  t.diagnostic(`${stderr}\n${stdout}`);
  assert.equal(stdout.match(/^vol-\w+ +volume, \d+ GiB$/gm)?.length, 3, stdout);
  assert.match(stdout, new RegExp(`^${kept.bucket} +bucket, ${count} backups? \\(`, "m"));
  assert.ok(stderr.includes(`purge leaves the key ${kept.keyArn} as it is`), stderr);
  assert.deepEqual(await customerKeys(), [kept.keyArn]);
  await new KMS().scheduleKeyDeletion({ KeyId: kept.keyArn });
}

example("kept-data", assertStoppedUntilRetained, {
  project,
  prepare: installEarlierProgram,
  destroy: destroyByRunbook,
  finish: readAndPurge,
});
