/** Moves files into a cluster with access control, with the packed command and the real agent. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { Ends, fill, put } from "../../support/etcd/moveEnds.ts";
import { run } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";

/** Beyond the revision that a restore would choose by the clock. */
const farAhead = 500_000_000_000_000;

/** Runs `migrate in`, which must end with this code; returns what it has said. */
async function migrate(
  { folder: cwd, environment: env }: ExampleStack,
  code: number,
  file: string,
): Promise<string> {
  const words = ["--no", "--", "etcd-cluster", "migrate", "in", file];
  const outcome = await run("npx", words, { cwd, env, timeoutSeconds: 600 });
  assert.equal(outcome.code, code, outcome.stderr);
  return outcome.stderr;
}

/**
 * Leaves `large.db`, `damaged.db`, and `member.tar.gz` with the data directory of a member that was
 * killed.
 */
async function makeFiles(ends: Ends, folder: string): Promise<void> {
  const first = await ends.side({ flags: ["--max-request-bytes=3000000"] });
  await fill(first, 1000);
  await first.client.kv.txn({ success: [put("/large", Buffer.alloc(1_700_000))] });
  const large = join(folder, "large.db");
  await first.processes.etcdctl(first.member, "snapshot", "save", large);
  writeFileSync(join(folder, "damaged.db"), readFileSync(large).subarray(0, 20 * 4096));
  const { client, processes, member } = await ends.side({
    prepare: async ({ name, data, peerUrl }, programs) => {
      const cluster = [
        `--name=${name}`,
        `--initial-cluster=${name}=${peerUrl}`,
        `--initial-advertise-peer-urls=${peerUrl}`,
      ];
      const bump = [`--bump-revision=${farAhead}`, "--mark-compacted"];
      await execa(join(programs, "etcdutl"), [
        "snapshot",
        "restore",
        large,
        `--data-dir=${data}`,
        ...cluster,
        ...bump,
      ]);
    },
  });
  await client.kv.deleteRange({ key: Buffer.from("/large") });
  await client.leaseClient.leaseGrant({ TTL: 3600 });
  await processes.etcdctl(member, "user", "add", "root:theirs");
  await processes.etcdctl(member, "user", "grant-role", "root", "root");
  await processes.etcdctl(member, "user", "add", "stranger:theirs");
  await processes.etcdctl(member, "auth", "enable");
  await processes.stop(member, "SIGKILL");
  await execa("tar", ["-czf", join(folder, "member.tar.gz"), "-C", member.data, "."]);
}

example(
  "moving",
  async (stack, context) => {
    const ends = new Ends();
    await makeFiles(ends, stack.folder).finally(async () => ends.end());
    const get = async (key: string): Promise<{ header: { revision: number }; kvs: unknown }> =>
      JSON.parse(await stack.etcdctl("get", key, "--write-out=json")) as Awaited<
        ReturnType<typeof get>
      >;

    await stack.etcdctl("put", "/app/a", "own");
    const { kvs } = await get("/app/a");
    await stack.etcdctl("snapshot", "save", "own.db");
    await stack.etcdctl("del", "/app/a");
    const users = await stack.etcdctl("user", "list");
    const own = await migrate(stack, 0, "own.db");
    context.diagnostic(own);
    assert.match(own, /all keys are the same \(1 key, 0 leases\)\.$/);
    assert.doesNotMatch(own, /\{"level"|writes stopped|no hash/);
    assert.deepEqual((await get("/app/a")).kvs, kvs);
    assert.match(await migrate(stack, 1, "own.db"), /has 1 key already/);
    await stack.etcdctl("del", "/app/a");

    assert.match(
      await migrate(stack, 1, "large.db"),
      /the key "\/large" .* set maxRequestMiB to 2 /,
    );
    assert.match(
      await migrate(stack, 1, "damaged.db"),
      /cannot be used \(the file is shorter than/,
    );
    const theirs = await migrate(stack, 0, "member.tar.gz");
    context.diagnostic(theirs);
    assert.match(
      theirs,
      /has no hash.*2 users \("root", "stranger"\).*the same \(1000 keys, 1 lease\)\.$/s,
    );
    assert.ok((await get("/app/a")).header.revision > farAhead);
    assert.equal(await stack.etcdctl("user", "list"), users);
    assert.match(await stack.etcdctl("auth", "status"), /Status: true/);
  },
  { project: join(programFolder, "moving") },
);
