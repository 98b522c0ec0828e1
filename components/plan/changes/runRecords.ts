/** Validates the records of a cluster's runs, and derives what they say together. */

import type { z } from "zod";

import type { SettingProblem } from "../../contract/util/problems.ts";
import {
  type begunRunSchema,
  type completedRunSchema,
  describeRecordDamage,
  type placesSchema,
  previousMemberOutputsSchema,
  previousNetworkOutputsSchema,
  previousRunSettingsSchema,
  type RemovedMembers,
  runRecordVersion,
} from "../../contract/stored/runRecords.ts";
import { keepCompletedAddresses } from "./memberAddresses.ts";
import { deriveOperatorGrants, type OperatorGrants } from "./operatorGrants.ts";
import type { ExistingCluster } from "./placement.ts";
import type { KeySettings } from "./transition.ts";
import type { FlatSettings } from "../settings/flatten.ts";

/** A cluster's records; each is undefined until a run has stored it. */
export interface StoredRunRecords {
  readonly completed: z.output<typeof completedRunSchema> | undefined;
  readonly begun: z.output<typeof begunRunSchema> | undefined;
  readonly places: z.output<typeof placesSchema> | undefined;
  readonly network: ExistingCluster["network"] | undefined;
  /** The outputs of the cluster's component, where the first releases kept the members. */
  readonly cluster: object;
}

/** What a run is made from. */
export interface RunDescription {
  /** What `etcd-cluster settings` shows. */
  readonly settings: FlatSettings;
  /** Hashes, resource options, and the values of settings that are outputs. */
  readonly inputs?: FlatSettings | undefined;
  /** The paths whose values no message may show. */
  readonly secretSettings?: readonly string[] | undefined;
}

/** What earlier runs stored about the cluster in the stack's state. */
export interface RecordedClusterState extends ExistingCluster {
  /**
   * Settings of the last completed run. The etcd version may also come from an interrupted run that
   * has already created members.
   */
  readonly shape: z.output<typeof previousRunSettingsSchema>;
  /** Names of the members at the end of the last completed run. */
  readonly memberNames: string[];
  /** Volume ids by member name at the end of the last completed run. */
  readonly volumes: Readonly<Record<string, string>>;
  /** The keys of the runs that began after the last completed one, the latest last. */
  readonly unfinishedKeys: readonly KeySettings[];
  readonly operatorGrants: OperatorGrants;
  /** The last run's settings; undefined if it did not complete, or did not record them. */
  readonly appliedSettings: Readonly<Record<string, string>> | undefined;
  /** What the last completed run was made from; undefined if it did not record its settings. */
  readonly lastCompleted: RunDescription | undefined;
  /** The settings that unfinished runs have changed since; undefined if they are not known. */
  readonly unfinishedChanges: readonly string[] | undefined;
  readonly resourceIds: Readonly<Record<string, string>> | undefined;
  /** Whether a completed run has stored the ledger of client certificates. */
  readonly hasLedger: boolean;
  /** Undefined if the last completed run did not record them, as up to 0.5.0. */
  readonly removedMembers: RemovedMembers | undefined;
  readonly completedRun: number | undefined;
  /** Sequence number of the last run that started; 0 before the first. */
  readonly run: number;
  /** The attempt number that the current run will use. */
  readonly attempt: number;
}

function buildRecordProblem(name: string, rule: string): SettingProblem {
  return {
    path: `the record ${name} in Pulumi's state`,
    rule,
    remedy:
      "leave the settings as they are, and run `npx --no -- etcd-cluster state repair` in the folder of your Pulumi project, which rebuilds the record; then `pulumi up`",
  };
}

/** Reports a record that is empty, although another one shows that it was stored. */
export function buildLostRecordProblem(name: string): SettingProblem {
  return buildRecordProblem(name, "an earlier run has stored it, but it is empty now");
}

/** Reports a record that is garbled, invalid, or from a newer release. */
export function checkRunRecord(
  name: string,
  schema: z.ZodObject,
  outputs: object,
): SettingProblem[] {
  if ("version" in outputs && outputs.version !== runRecordVersion) {
    const rule = `it has version ${JSON.stringify(outputs.version)}, and this release reads only version ${runRecordVersion}`;
    const remedy = "use the release of this package that ran the last `pulumi up`, or a newer one";
    return [{ ...buildRecordProblem(name, rule), remedy }];
  }
  const damage = describeRecordDamage(schema, outputs);
  return damage === undefined ? [] : [buildRecordProblem(name, damage)];
}

export function checkRecordsPresent({ completed, begun }: StoredRunRecords): SettingProblem[] {
  return [
    ...(completed === undefined && begun?.completedRun !== undefined ? ["Transition"] : []),
    ...(begun === undefined && completed?.run !== undefined ? ["Begun"] : []),
  ].map(buildLostRecordProblem);
}

export function deriveRecordedState(records: StoredRunRecords): RecordedClusterState {
  const { completed, begun, places } = records;
  const finished = listCompletedMembers(records);
  const { run = 0, attempt = 0 } = begun ?? {};
  const isFinished = run === completed?.run;
  const unfinished = isFinished ? undefined : begun;
  const remembered = [...finished, ...(unfinished?.members ?? []), ...(places?.members ?? [])];
  const latest = [...new Map(remembered.map((member) => [member.name, member])).values()];
  const members = keepCompletedAddresses(latest, finished);
  const { vpcCidr, kmsKey, iamPath = "/" } = { ...completed, ...places };
  const shape = previousRunSettingsSchema.parse(completed ?? {});
  if (members.length > 0) {
    // Older releases did not record the etcd version, and 3.6.14 was their only default.
    shape.etcdVersion ??= begun?.etcdVersion ?? "3.6.14";
  }
  return {
    shape,
    memberNames: finished.map(({ name }) => name),
    volumes: Object.fromEntries(finished.map(({ name, volumeId }) => [name, volumeId])),
    // No machine has seen any key before the members exist.
    unfinishedKeys: members.length === 0 ? [] : (unfinished?.keys ?? []),
    operatorGrants: begun?.operatorGrants ?? deriveOperatorGrants(completed?.settings ?? {}),
    appliedSettings: unfinished === undefined ? completed?.settings : undefined,
    ...describeEarlierRuns(completed, unfinished),
    hasLedger: hasStoredLedger(completed),
    removedMembers: readRemovedMembers(completed),
    completedRun: completed?.run,
    run,
    attempt: isFinished ? attempt : run + 1,
    members,
    network: places?.network ?? records.network ?? previousNetworkOutputsSchema.parse({}),
    isOwnVpc: vpcCidr === undefined ? undefined : vpcCidr !== "",
    vpcCidr,
    kmsKeyArn: kmsKey ?? (completed?.etcdVersion === undefined ? undefined : ""),
    iamPath,
  };
}

function describeEarlierRuns(
  completed: StoredRunRecords["completed"],
  unfinished: StoredRunRecords["begun"],
): Pick<RecordedClusterState, "lastCompleted" | "unfinishedChanges" | "resourceIds"> {
  const { settings, inputs, secretSettings, resourceIds } = completed ?? {};
  return {
    lastCompleted: settings && { settings, inputs, secretSettings },
    unfinishedChanges: unfinished === undefined ? [] : unfinished.changes,
    resourceIds,
  };
}

function listCompletedMembers({
  completed,
  begun,
  cluster,
}: StoredRunRecords): ExistingCluster["members"] {
  if (completed !== undefined && completed.members.length > 0) return completed.members;
  // The component also has outputs after a first run that did not complete.
  if (completed === undefined && begun !== undefined) return [];
  return previousMemberOutputsSchema.parse(cluster).members;
}

function readRemovedMembers(completed: StoredRunRecords["completed"]): RemovedMembers | undefined {
  return completed?.removed?.run === completed?.run ? completed?.removed?.members : undefined;
}

function hasStoredLedger(completed: StoredRunRecords["completed"]): boolean {
  const paths = Object.keys(completed?.settings ?? {});
  return (
    completed?.version !== undefined || paths.some((path) => /^revokedClientKeys[.[]/.test(path))
  );
}
