/** `settings`: shows the settings that the last `pulumi up` applied, or checks some of them. */

import { z } from "zod";
import { isGarbledRecord } from "../../../components/contract/stored/runRecords.ts";
import { exportPulumiState, getStateResources } from "../stack/deployment.ts";
import { assertDestroyKeepsData } from "../stack/keptData.ts";
import { findSelectedCluster } from "../stack/outputs.ts";
import { readRunRecord, type ClusterStateResources } from "../stack/stateOutputs.ts";
import { isWholeUpdateMissing } from "../stack/updateHistory.ts";
import { UsageError } from "../terminal/errors.ts";
import { exitCodes, printResult, printJson } from "../terminal/output.ts";
import { escapeControlCharacters } from "../terminal/untrustedText.ts";

type SettingsByPath = Readonly<Record<string, string>>;

const recordedRunSchema = z.object({
  run: z.number(),
  settings: z.record(z.string(), z.string()).optional(),
  inputs: z.record(z.string(), z.string()).optional(),
});

/** Puts in the recorded values of outputs, and leaves out what `existingNetwork` overrides. */
function listEffectiveSettings(settings: SettingsByPath, inputs: SettingsByPath): SettingsByPath {
  const hasOwnNetwork = !Object.keys(settings).some((path) => /^existingNetwork\b/.test(path));
  return Object.fromEntries(
    Object.entries(settings)
      .filter(([path]) => hasOwnNetwork || !["vpcCidr", "egress"].includes(path))
      .map(([path, value]) => [path, inputs[path] ?? value]),
  );
}

/**
 * Throws if the last `pulumi up` did not finish, because it may have applied only some settings.
 */
export function readAppliedSettings(cluster: ClusterStateResources): SettingsByPath {
  const [begun, finished] = ["Begun", "Transition"].map((kind) => {
    const record = readRunRecord(cluster.find(({ type }) => type === `etcd-cluster:index:${kind}`));
    if (isGarbledRecord(record)) {
      throw new Error(
        "the record of the last run is damaged, so the settings are unknown: run `etcd-cluster state repair`, then `pulumi up`",
      );
    }
    return recordedRunSchema.safeParse(record).data;
  });
  if (begun?.run !== finished?.run) {
    throw new Error(
      "the last `pulumi up` did not finish, so the settings are unknown: run it again",
    );
  }
  if (finished?.settings !== undefined)
    return listEffectiveSettings(finished.settings, finished.inputs ?? {});
  throw new Error(
    "the stack records no settings: run `pulumi up` with this version of the package",
  );
}

/**
 * Throws unless a whole `pulumi up` has succeeded since the settings last changed. The program
 * cannot see that a run left out an update in place or a deletion, but the stack's history can.
 */
export async function requireWholeUpdate(cluster: ClusterStateResources): Promise<void> {
  if (await isWholeUpdateMissing(cluster)) {
    throw new Error(
      "the last `pulumi up` did not finish or left out resources, so the settings are unknown: run it again, without --target or --exclude",
    );
  }
}

function splitSettingWord(word: string): { name: string; expected: string | undefined } {
  const [name = "", expected] = word.replace(/^etcd-cluster:/, "").split(/=(.*)/s);
  return { name, expected };
}

/** The runbook asks this before `pulumi destroy`, and relies on the answer for the data. */
function isProtectionCheck(word: string): boolean {
  const { name, expected } = splitSettingWord(word);
  return name === "deletionProtection" && expected === "true";
}

/** The settings that `name` or `name=value` select. Throws if one has another value. */
export function selectSettings(applied: SettingsByPath, words: readonly string[]): SettingsByPath {
  const selected = words.flatMap((word) => {
    const { name, expected } = splitSettingWord(word);
    const found = Object.entries(applied).filter(
      ([path]) => path === name || path.startsWith(`${name}.`) || path.startsWith(`${name}[`),
    );
    if (found.length > 0 && (expected === undefined || applied[name] === expected)) return found;
    if (found.length > 0 && !Object.hasOwn(applied, name)) {
      throw new UsageError(`${name} has several values: name one, such as ${found[0]?.[0] ?? ""}`);
    }
    const actual = found.length > 0 ? `${applied[name] ?? ""}, not ${expected ?? ""}` : "not set";
    throw new Error(
      `${name} is ${actual}. Change the argument in your program and run \`pulumi up\`; ` +
        "`pulumi config set` has an effect only if the program reads that config.",
    );
  });
  return words.length === 0 ? applied : Object.fromEntries(selected);
}

export async function runSettingsCommand(words: readonly string[], json: boolean): Promise<number> {
  const checkpoint = await exportPulumiState({ secrets: true });
  const cluster = findSelectedCluster(checkpoint);
  const applied = readAppliedSettings(cluster);
  await requireWholeUpdate(cluster);
  const selected = selectSettings(applied, words);
  if (words.some(isProtectionCheck)) assertDestroyKeepsData(getStateResources(checkpoint), cluster);
  if (json) printJson(selected);
  else
    for (const [path, value] of Object.entries(selected))
      printResult(escapeControlCharacters(`${path}=${value}`));
  return exitCodes.ok;
}
