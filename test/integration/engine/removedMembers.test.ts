/** Tests, against Pulumi's engine, what is kept of removed members, and for how long. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import type { RunResult } from "../../support/engine/standInStack.ts";
import { volumeType } from "../../support/engine/world.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { ownStack } from "./ownedStack.ts";

const { stack, run, succeed, refuse } = await ownStack({ size: 3 });

interface Removed {
  run: number;
  members: Record<string, { at: number }>;
}

async function changeRecord(change: (removed: Removed) => void): Promise<void> {
  const state = await stack.exportState();
  const record = getStateResources(state).find(({ type }) => type.endsWith(":Transition"));
  change(record?.outputs?.["removed"] as Removed);
  await stack.importState(state);
}

const passDays = (days: number) =>
  changeRecord(({ members }) => {
    for (const member of Object.values(members)) member.at -= days * 86_400_000;
  });

function listRemovedRules(): string[] {
  const lifecycle = [...stack.world.resources.values()].find(
    ({ name }) => name === "etcd-backup-lifecycle",
  );
  const rules = lifecycle?.fields["rules"] as { id: string }[];
  return rules.map(({ id }) => id).filter((id) => id.startsWith("removed-"));
}

const listRules = (...members: string[]) =>
  members.flatMap((member) => [`removed-backups-${member}`, `removed-journal-${member}`]);

const listCommands = ({ operations }: RunResult) =>
  operations.flatMap(({ command }) => /etcd-agent (resize|backup)/.exec(command ?? "")?.[1] ?? []);

void test("the rules come keepDays after the backup that ends a shrink, and go with a grow", async () => {
  assert.ok((await run({ size: 1 }, { failAt: "etcd-shrunk" })).failed);
  await passDays(31);
  assert.deepEqual(listCommands(await succeed({ size: 1 })), ["resize", "backup"]);
  await passDays(29);
  assert.deepEqual((await succeed({ size: 1 })).operations, []);
  assert.deepEqual(listRemovedRules(), []);
  await passDays(1);
  assert.deepEqual(
    (await succeed({ size: 1 })).operations.map(({ name }) => name),
    ["etcd-backup-lifecycle"],
  );
  assert.deepEqual(listRemovedRules(), listRules("m2", "m3"));

  // A grow that did not finish may have let the members store new objects.
  assert.ok((await run({ size: 3 }, { failAt: "etcd-m1-verify" })).failed);
  assert.deepEqual(listRemovedRules(), []);
  assert.deepEqual(listCommands(await succeed({ size: 1 })), ["resize", "backup"]);
  assert.deepEqual(listRemovedRules(), []);
});

void test(
  "after a run of an older release, the bucket says who has left, and the days begin anew",
  beforeRelease,
  async () => {
    stack.world.resources.set("backups/m5/old.db", { type: "", name: "", fields: {} });
    await changeRecord((removed) => {
      Object.assign(removed, { run: 0, members: { m5: { run: 0, at: 0 } } });
    });
    assert.deepEqual(listCommands(await succeed()), ["backup"]);
    assert.deepEqual(listRemovedRules(), []);
    await passDays(30);
    assert.deepEqual(listCommands(await succeed()), []);
    assert.deepEqual(listRemovedRules(), listRules("m5"));
  },
);

void test("a shrink is refused until a finished run has protected the volumes", async () => {
  const refusal = /would delete the volumes of m2 and m3.*previous size/s;
  await succeed({ deletionProtection: false });
  await refuse(refusal, { size: 1 });
  assert.ok(
    (await run({}, { failAt: "etcd-m1-verify", args: ["--replace", "**::etcd-m1-verify"] })).failed,
  );
  await refuse(refusal, { size: 1 });
  await succeed();
  await succeed({ size: 1 });
  const volumes = [...stack.world.resources.values()].filter(({ type }) => type === volumeType);
  assert.equal(volumes.length, 3);
});
