/** Tests, with the real engine, that the check before a destroy knows what the destroy will do. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type { RunOptions } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { destroy, ownStack } from "./ownedStack.ts";

const { stack, succeed, findUrn, empty } = await ownStack({
  size: 1,
  deletionProtection: true,
  backup: { secondRegion: "eu-west-1" },
});

/** The command calls no AWS API. */
const check = async (word = "deletionProtection=true") =>
  stack.runCli("http://127.0.0.1:9", "settings", word);
const passed = { exitCode: 0, stdout: "deletionProtection=true", stderr: "" };

const listKeyNames = () =>
  [...stack.world.resources.values()].flatMap(({ type, name }) =>
    type === "aws:kms/key:Key" ? name : [],
  );

async function destroyAndListKeys(options: RunOptions = {}): Promise<string[]> {
  await stack.pulumi("state", "unprotect", "--all", "--yes");
  await succeed({}, { ...options, ...destroy });
  return listKeyNames().sort();
}

test("the cluster's own keys pass, and outlast the destroy", async () => {
  assert.deepEqual(await check(), passed);
  assert.deepEqual(await destroyAndListKeys(), ["etcd-backup-copy-eu-west-1", "etcd-key"]);
});

test("the program's key, though protected and secret, stops the check until it is retained", async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, Key, pulumi, settings, options }) => {
    const kmsKeyArn = pulumi.secret(new Key("disks", {}, options).arn);
    return new EtcdCluster("etcd", { ...settings, kmsKeyArn });
  };
  empty();
  await succeed({}, { program, resourceOptions: { protect: true } });
  const stopped = {
    exitCode: 1,
    stdout: "",
    stderr: [
      "etcd-cluster: deletionProtection is true, but `pulumi destroy --stack dev` would delete what the kept volumes and backups need. Without their KMS key, nobody can ever read them.",
      `  ${await findUrn("Key::disks")}`,
      "    add `retainOnDelete: true` to its resource options, the constructor's third argument",
      "Change your program, run `pulumi up --stack dev`, and check again.",
    ].join("\n"),
  };
  assert.deepEqual(await check(), stopped);
  assert.deepEqual(await check("etcd-cluster:deletionProtection=true"), stopped);
  assert.deepEqual(await check("deletionProtection"), passed);

  await succeed({}, { program, resourceOptions: { retainOnDelete: true } });
  assert.deepEqual(await check(), passed);
  assert.deepEqual(await destroyAndListKeys({ program }), ["disks", "etcd-backup-copy-eu-west-1"]);
});

test(
  "a key that the program reads with `get` passes, and outlasts the destroy",
  beforeRelease,
  async () => {
    const program: RunOptions["program"] = ({ EtcdCluster, Key, settings }) =>
      new EtcdCluster("etcd", { ...settings, kmsKeyArn: Key.get("theirs", "0000").arn });
    empty();
    const fields = { arn: "arn:aws:kms:eu-central-1:123456789012:key/0000" };
    stack.world.resources.set("0000", { type: "aws:kms/key:Key", name: "theirs", fields });
    await succeed({}, { program });
    assert.deepEqual(await check(), passed);
    assert.deepEqual(await destroyAndListKeys({ program }), [
      "etcd-backup-copy-eu-west-1",
      "theirs",
    ]);
  },
);
