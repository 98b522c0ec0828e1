/** Changes every setting of a running cluster, and compares the effect with the reference. */

import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import {
  changeEffectBySetting,
  type SettingPath,
} from "../../../components/plan/changes/immutableSettings.ts";
import { now } from "../faults/writer/clock.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { stateLines } from "../lab/support.ts";
import { figuresOf } from "../rolls/harness/figures.ts";
import { assertUnnoticed, endLoad, underLoad } from "../rolls/harness/load.ts";
import { RollStack, type Settings } from "../rolls/harness/stack.ts";
import { allowGrowth, assertGrown } from "../rolls/harness/growth.ts";
import { traces, type Trace } from "../rolls/rolls/trace.ts";
import { rounds, type Round } from "./examples.ts";
import { endClient, startClient } from "./harness/client.ts";
import { allSettings, changed, together, type Together } from "./harness/plan.ts";
import { replacementsRefused } from "./harness/replace.ts";
import { settingTable, type SettingResult } from "./harness/results.ts";

/**
 * Every setting is given another value in a running cluster, under a load that is promised to
 * notice nothing. What must happen then is what components/plan/changes/immutableSettings.ts says,
 * from which the reference pages are made. SETTING names some; `replace` is the case of Pulumi's
 * own options that replace resources.
 */
const cases = chosen([...allSettings, "replace"], process.env["SETTING"] ?? "");
const settings = cases.filter((each) => each !== "replace") as SettingPath[];

const results: SettingResult[] = [];
let stack: RollStack;
let clientId: string | undefined;

before(async () => {
  stack = await RollStack.up();
  clientId = await startClient(stack.cluster);
});

after(async () => {
  if (results.length > 0) process.stdout.write(`\n${settingTable(results)}\n\n`);
  if (clientId !== undefined) await endClient(stack.cluster, clientId);
  await RollStack.down();
});

// First, because a refused change of the region replaces the provider, and Pulumi then rejects
// --target until the next whole update.
if (cases.includes("replace")) {
  test("replace: no option of Pulumi replaces two members' volumes", () =>
    replacementsRefused(stack));
}
for (const setting of settings.filter((each) => changeEffectBySetting[each].kind === "fixed")) {
  test(`${setting} is fixed`, () => refused(setting));
}
for (const round of rounds) {
  const { settings: meant } = together(round, settings);
  if (meant.length > 0) {
    test(`${round}: ${meant.join(", ")}`, async (context) => {
      const old = stack.settings;
      try {
        await carriedOut(round, context);
      } catch (error) {
        // The next round begins where this one did.
        stack.set({ ...emptied(stack.settings), ...old });
        throw error;
      }
    });
  }
}

/** The settings of the stack with the values that are tried. */
async function withValues({ values }: Together): Promise<Settings> {
  let all = stack.settings;
  const made: [SettingPath, (settings: Settings) => Promise<unknown>][] = [];
  for (const [setting, value] of values) {
    if (typeof value === "function") made.push([setting, value as (typeof made)[number][1]]);
    else all = { ...all, ...changed(all, setting, value) };
  }
  for (const [setting, make] of made) {
    all = { ...all, ...changed(all, setting, await make(all)) };
  }
  return all;
}

/**
 * A fixed setting is refused in a preview, and also in an `up` without one; nothing was started.
 */
async function refused(setting: SettingPath): Promise<void> {
  const { settings: old, cluster } = stack;
  const was = { state: await stateLines(cluster.environment), members: await traces(stack) };
  // Of a network there is already, its VPC is what is named: the members of this one have the
  // cluster's own.
  const named = RegExp(
    `- ${setting.startsWith("existingNetwork.") ? "existingNetwork" : setting}\\S* is `,
  );
  stack.set(await withValues(together("refused", [setting])));
  const started = now();
  try {
    assert.match(await stack.refusedPreview(), named);
    await stack.refusedUp(named);
  } finally {
    stack.set({ ...emptied(stack.settings), ...old });
  }
  const seconds = (now() - started) / 1000;
  const is = { state: await stateLines(cluster.environment), members: await traces(stack) };
  assert.deepEqual(is, was);
  results.push({ setting, kind: "fixed", what: "refused, nothing changed", seconds, failed: 0 });
}

/** Every setting left out. */
function emptied(all: Settings): Settings {
  return Object.fromEntries(Object.keys(all).map((key) => [key, undefined]));
}

/**
 * Settings that are not fixed are carried out, no client with retries notices, and nothing is left
 * to do.
 */
async function carriedOut(round: Round, context: TestContext): Promise<void> {
  const changing = together(round, settings);
  const wanted = await withValues(changing);
  if (stack.has(wanted)) return;
  const grows = changing.settings.includes("volumeSizeGiB");
  if (grows) await allowGrowth(stack.cluster);
  const note = (): void => undefined;
  const who = clientId === undefined ? {} : { machineId: clientId };
  await underLoad(
    { stack, context, note },
    `settings/${round}/${Date.now()}/`,
    who,
    async (stage) => {
      const was = await traces(stack);
      stack.set(wanted);
      const from = now();
      const { steps } = await stack.apply();
      const ended = now();
      const members = stack.cluster.declared.length;
      const ending = await endLoad(stage, members, ended);
      const is = await traces(stack);
      const touched = new Set(
        steps
          .filter(({ op }) => op !== "same" && op !== "read")
          .map(({ type, name }) => type + name),
      );
      const what = `${difference(was, is)}; ${touched.size} resources changed`;
      const failed = figuresOf(ending.lines, from).failed.retrying;
      for (const setting of changing.settings) {
        const { kind } = changeEffectBySetting[setting];
        results.push({ setting, kind, what, seconds: (ended - from) / 1000, failed });
      }
      assertUnnoticed(ending, from, 1);
      assert.match(what, expected(changing.settings));
      if (grows) {
        const size = Number(wanted["etcd-cluster:volumeSizeGiB"]);
        context.diagnostic(`grown: ${await assertGrown(stack.cluster, size)}`);
      }
      assert.deepEqual(await stack.left(), [], "a preview afterwards");
    },
  );
}

/** What happened to the members. */
function difference(
  was: Readonly<Record<string, Trace>>,
  is: Readonly<Record<string, Trace>>,
): string {
  const [before, now_] = [Object.keys(was), Object.keys(is)];
  const stayed = before.filter((name) => name in is);
  const other = (part: keyof Trace): string[] =>
    stayed.filter((name) => was[name]?.[part] !== is[name]?.[part]);
  const [machines, etcds] = [other("machine"), other("etcd")];
  const some = (names: readonly string[]): string =>
    names.length === stayed.length ? "every member" : names.join(", ");
  return [
    ...(before.length === now_.length ? [] : [`${before.length} members became ${now_.length}`]),
    ...(machines.length > 0 ? [`another machine for ${some(machines)}`] : []),
    ...(machines.length === 0 && etcds.length > 0 ? [`etcd restarted on ${some(etcds)}`] : []),
    ...(etcds.length === 0 ? ["no etcd restarted"] : []),
  ].join(", ");
}

/** What must happen to the members when these settings change, by the table. */
function expected(changing: readonly SettingPath[]): RegExp {
  if (changing.includes("size")) return /^\d members became \d, no etcd restarted/;
  return changing.some((setting) => changeEffectBySetting[setting].kind === "rolls")
    ? /^(another machine for|etcd restarted on) every member;/
    : /^no etcd restarted;/;
}
