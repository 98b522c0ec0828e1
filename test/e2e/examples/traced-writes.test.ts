/** Two admins write: `history` names each, and no machine's journal has what they have typed. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import { findEncodedForms } from "../../support/encodings.ts";
import { waitFor } from "../../support/poll.ts";
import { inside } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";
import { changeSettings, createPeople, listOperators, readOutputs, signIn } from "./people/shop.ts";

const createMark = (name: string): string => `${name}-${randomBytes(8).toString("hex")}`;
const [value, password] = [createMark("value"), createMark("password")];

async function signInAs(stack: ExampleStack, name: string) {
  return signIn(stack, await readOutputs(stack), "operator", name);
}

async function typeSecrets(stack: ExampleStack): Promise<void> {
  const [ada, lea] = [await signInAs(stack, "ada"), await signInAs(stack, "lea")];
  await waitFor("access control", 180, async () => {
    return (await ada.succeed("etcdctl auth status")).includes("Status: true") || undefined;
  });
  await ada.succeed("backup create");
  await ada.succeed(`etcdctl user add bob:${password}`);
  await ada.succeed("etcdctl user grant-role bob root");
  assert.equal(await ada.succeed(`etcdctl --member m1 put /app/a ${value}`), "OK");
  assert.equal(await lea.succeed(`etcdctl --member m1 put /app/b ${value}`), "OK");
  // This value fills more than one variable.
  assert.equal(await lea.succeed(`etcdctl --member m2 put /app/c ${value.repeat(4000)}`), "OK");
  await lea.succeed(`etcdctl put /app/d ${value} --user bob --password ${password}`);
  assert.equal(await ada.succeed("etcdctl --member m3 del /app/a"), "1");
  const wrong = await ada.attempt(`etcdctl get /app/b --user bob:${password}x`);
  assert.match(wrong.stderr, /authentication failed/);
}

async function namePeople(stack: ExampleStack): Promise<void> {
  const [ada, lea] = [await signInAs(stack, "ada"), await signInAs(stack, "lea")];
  const waitForChanges = async (count: number) => {
    const found = await waitFor(`${count} changes in the log archive`, 180, async () => {
      const { changes } = JSON.parse(await ada.succeed("history --prefix /app/ --json")) as {
        changes: { revision: number; kind: string; key: string; person?: string | null }[];
      };
      return changes.length >= count ? changes : undefined;
    });
    return found.value;
  };
  const deletion = (await waitForChanges(5))[4]?.revision;
  await lea.succeed(`revert --key /app/a --before-revision ${deletion} --confirm shop`);
  await ada.succeed("connect -- etcdctl --dial-timeout=30s --command-timeout=30s put /app/e 1");
  assert.deepEqual(
    (await waitForChanges(7)).map(({ kind, key, person }) => [kind, key, person]),
    [
      ["put", "/app/a", "ada"],
      ["put", "/app/b", "lea"],
      ["put", "/app/c", "lea"],
      ["put", "/app/d", "lea"],
      ["delete", "/app/a", "ada"],
      ["put", "/app/a", "lea"],
      ["put", "/app/e", null],
    ],
  );
  assert.match(await ada.succeed("history --key /app/b"), / agent-m1 \(lea\) +put +\/app\/b$/);
  const events = await ada.succeed("events");
  assert.match(events, RegExp(` etcdctl del, by ada as .*: done, revision ${deletion}$`, "m"));
}

async function searchLogs(stack: ExampleStack): Promise<void> {
  const ada = await signInAs(stack, "ada");
  // sudo logs this one, which shows that the search works.
  const control = createMark("control");
  await ada.succeed(`ssh m1 -- sudo -n true ${Buffer.from(`x${control}`).toString("base64")}`);
  const logs = [await ada.succeed("events --json")];
  for (const { leaderPid } of await listLabMachines()) {
    if (leaderPid === undefined) continue;
    await inside(leaderPid, ["journalctl", "--sync"]);
    for (const format of ["cat", "export"]) {
      const journal = await inside(leaderPid, ["journalctl", "--all", `--output=${format}`]);
      assert.equal(journal.code, 0, journal.stderr);
      logs.push(journal.stdout);
    }
  }
  const findForms = (mark: string) => logs.flatMap((log) => findEncodedForms(log, mark));
  assert.notDeepEqual(findForms(control), []);
  assert.deepEqual([value, password].flatMap(findForms), []);
}

example(
  "traced-writes",
  async (stack, context) => {
    for (const part of [typeSecrets, namePeople, searchLogs])
      await context.test(part.name, async () => part(stack));
  },
  {
    project: join(programFolder, "people"),
    upSeconds: 1200,
    prepare: async (stack) => {
      await createPeople(stack);
      await changeSettings(stack, { operators: listOperators(stack, "ada", "lea") });
    },
  },
);
