/**
 * Compares Pulumi's state with the key record in the bucket. The state may be an imported copy, or
 * an older release may have dropped parts of it. Revocations only grow, so they are taken over. A
 * private key that the state lacks is lost, so its number must be given up.
 */

import type { z } from "zod";

import {
  countRotationSteps,
  initialCaRotation,
  parseCaRotationOrThrow,
  staleStateMessage,
} from "../../contract/access/authorities.ts";
import {
  keySettingsSchema,
  mergeAuthorities,
  type keyRecordSchema,
} from "../../contract/stored/runRecords.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import type { OperatorGrants } from "./operatorGrants.ts";
import { countRevokedKeys, type ClientLedger } from "./revocation.ts";
import type { RecordedClusterState } from "./runRecords.ts";
import type { KeySettings } from "./transition.ts";
import { bucketKeys } from "../../contract/names/storage.ts";

export type KeyRecord = z.output<typeof keyRecordSchema>;

const deleteRecordRemedy = `delete ${bucketKeys.keyRecord} from the bucket instead, and run \`pulumi up --refresh\``;

function buildStaleProblem(
  path: string,
  value: string | number,
  fact: string,
  safe: string,
): SettingProblem {
  return {
    path,
    value,
    rule: `Pulumi's state is older than the cluster, ${fact}`,
    remedy: `import the newest state. If that is lost, deploy the newest program with this set to ${safe} (docs/runbooks/state.md#continue-from-an-older-state)`,
  };
}

function listMissing<Entry extends { pem: string }>(
  own: readonly Entry[] = [],
  recorded: readonly Entry[] = [],
): Entry[] {
  const known = new Set(own.map(({ pem }) => pem));
  return recorded.filter(({ pem }) => !known.has(pem));
}

/** Appends what only the bucket has: another order of revoked certificates would roll members. */
export function mergeLedgers(own: ClientLedger, recorded: ClientLedger = own): ClientLedger {
  const countRevoked = (client: string): [string, number] => [
    client,
    Math.max(...[own, recorded].map(({ revokedKeys }) => countRevokedKeys(revokedKeys, client))),
  ];
  const mergeCas = (list: "authorities" | "roots"): ClientLedger["roots"] =>
    mergeAuthorities([...(own[list] ?? []), ...listMissing(own[list], recorded[list])]);
  const clients = Object.keys({ ...own.revokedKeys, ...recorded.revokedKeys });
  return {
    ...own,
    certificates: [...own.certificates, ...listMissing(own.certificates, recorded.certificates)],
    authorities: mergeCas("authorities"),
    roots: mergeCas("roots"),
    revokedKeys: Object.fromEntries(clients.map(countRevoked)),
  };
}

/** Refuses to issue a key to one of `clients` under a number that a lost key has. */
export function checkLostClientKeys(
  own: ClientLedger,
  merged: ClientLedger,
  clients: readonly string[],
  revokedKeys: ClientLedger["revokedKeys"],
): SettingProblem[] {
  return clients.flatMap((client) => {
    const findNewestKey = ({ certificates }: ClientLedger): number =>
      Math.max(0, ...certificates.filter((each) => each.client === client).map(({ key }) => key));
    const [newest, revoked] = [findNewestKey(merged), countRevokedKeys(revokedKeys, client)];
    if (newest <= Math.max(findNewestKey(own), revoked)) return [];
    return buildStaleProblem(
      `revokedClientKeys[${JSON.stringify(client)}]`,
      revoked,
      `and lacks key ${newest} of this client`,
      `${Math.max(newest, countRevokedKeys(merged.revokedKeys, client))}, which revokes that key and issues another`,
    );
  });
}

function mergeOperatorGrants(own: OperatorGrants, recorded: OperatorGrants): OperatorGrants {
  if (own === undefined || recorded === undefined) return own ?? recorded;
  const merged = Object.entries(recorded).map(([id, other]) => {
    const { given, withdrawn } = own[id] ?? other;
    return [
      id,
      { given: Math.max(given, other.given), withdrawn: Math.max(withdrawn, other.withdrawn) },
    ] as const;
  });
  return { ...own, ...Object.fromEntries(merged) };
}

function lacksGrants(own: OperatorGrants = {}, recorded: OperatorGrants = {}): boolean {
  return Object.entries(recorded).some(
    ([id, { given, withdrawn }]) =>
      given > (own[id]?.given ?? 0) || withdrawn > (own[id]?.withdrawn ?? 0),
  );
}

/**
 * The lowest number of a CA that the state cannot use: the cluster has rejected it, or has created
 * it only after the state's unfinished run. Infinity if there is none.
 * @param completed the rotation's step in the state's last completed run
 */
function findUnusableCa(
  completed: string,
  own: ClientLedger["roots"] = [],
  recorded: ClientLedger["roots"] = [],
): number {
  const rejected = recorded.filter((each) => each.isTakenBack).map(({ pem }) => pem);
  const newestCompleted = Math.max(...parseCaRotationOrThrow(completed).trusted);
  const unusable = [
    ...own.filter(({ pem }) => rejected.includes(pem)),
    ...listMissing(own, recorded).filter(({ ca }) => ca > newestCompleted),
  ];
  return Math.min(...unusable.filter((each) => !each.isTakenBack).map(({ ca }) => ca));
}

type RotationVerdict =
  | { readonly kind: "current" | "lost" | "either-signer" }
  | { readonly kind: "behind"; readonly safe: string };

/** @param known the state's values: the last completed run's, then those of unfinished runs */
function judgeRotation(
  known: readonly string[],
  recorded: string,
  unusableCa: number,
): RotationVerdict {
  const [states, cluster] = [known.map(parseCaRotationOrThrow), parseCaRotationOrThrow(recorded)];
  const steps = states.map(countRotationSteps);
  // No ordinary run goes further than one step past the last completed one.
  const explained = Math.min(Math.max(...steps), (steps[0] ?? 0) + 1);
  const newestCa = Math.max(...states.flatMap(({ trusted }) => trusted));
  if (countRotationSteps(cluster) <= explained && newestCa < unusableCa) {
    // With the state at 2+1 and the record at 1+2, either the cluster has gone back a step since the
    // state was copied, or a run has left the record out.
    const isSignerInDoubt =
      cluster.signer < Math.max(...cluster.trusted) &&
      steps.every((step) => step === countRotationSteps(cluster) + 1);
    return { kind: isSignerInDoubt ? "either-signer" : "current" };
  }
  const hasKey = (ca: number): boolean => ca <= newestCa && ca < unusableCa;
  if (!hasKey(cluster.signer)) return { kind: "lost" };
  return { kind: "behind", safe: cluster.trusted.every(hasKey) ? recorded : `${cluster.signer}` };
}

/**
 * A revocation would miss the members that the state lacks, and a resize would remove them. An
 * unfinished resize may have written the record before it created its members.
 */
function checkMissingMembers(
  { members, lastCompleted, unfinishedChanges }: RecordedClusterState,
  { size }: KeyRecord,
  mayBeNewer: boolean,
): SettingProblem[] {
  const mayBeResizing = !lastCompleted || (unfinishedChanges?.includes("size") ?? true);
  if (size <= members.length || (mayBeResizing && !mayBeNewer)) return [];
  return [
    {
      path: "Pulumi's state",
      rule: `it is older than the cluster, and lacks ${size - members.length} of its ${size} members`,
      remedy: `import the newest state. If that is lost, move to a new cluster (docs/runbooks/restore.md#when-the-state-is-lost). Only if \`etcd-cluster status\` shows no other members, ${deleteRecordRemedy}`,
    },
  ];
}

/** A state from before the ledger existed cannot take revocations over, and would erase them. */
export function checkStateWithoutLedger(record: KeyRecord): SettingProblem[] {
  const hasRevoked =
    Object.values(record.revokedKeys).some((count) => count > 0) ||
    record.authorities?.some(({ isTakenBack }) => isTakenBack) === true;
  if (!hasRevoked) return [];
  return [
    {
      path: "Pulumi's state",
      rule: "it is older than the cluster, and has no record of the keys that were revoked since",
      remedy: `import the newest state. If that is lost, ${deleteRecordRemedy} without revokedClientKeys. That makes the revoked keys valid, so then rotate the roots at once (docs/runbooks/certificates.md#rotate-the-roots)`,
    },
  ];
}

export interface CaughtUpState {
  readonly state: RecordedClusterState;
  readonly problems: SettingProblem[];
  readonly isBehind: boolean;
}

/** Moves the state's view of the keys up to the cluster's, and refuses settings that go back. */
export function catchUpWithKeyRecord(
  stored: RecordedClusterState,
  ledger: ClientLedger,
  record: KeyRecord,
  requested: KeySettings,
): CaughtUpState {
  const { shape, unfinishedKeys } = stored;
  // Whichever run continues an unfinished one has a higher attempt, and may have created its keys.
  const mayBeNewer = unfinishedKeys.length === 0 || record.attempt > stored.run;
  const problems = checkMissingMembers(stored, record, mayBeNewer);
  // One unfinished run may have taken a CA back, and the next may have put it to use again.
  const mayReuseCa = unfinishedKeys.length > 1;
  const moved: Partial<KeySettings> = {};
  const inDoubt: KeySettings[] = [];
  for (const [path, list] of [
    ["certificateAuthorities", "authorities"],
    ["rootAuthorities", "roots"],
  ] as const) {
    const [value, at] = [requested[path], record.keys[path]];
    const completed = shape[path] ?? initialCaRotation;
    const evidence = record[list]?.filter((ca) => mayBeNewer || (ca.isTakenBack && !mayReuseCa));
    const verdict = judgeRotation(
      [completed, ...unfinishedKeys.map((each) => each[path])],
      at,
      findUnusableCa(completed, ledger[list], evidence),
    );
    if (verdict.kind === "lost") {
      const remedy = `${staleStateMessage}. Only if an older release has taken that rotation back, ${deleteRecordRemedy}`;
      problems.push({ path, value, rule: `the cluster is at ${at}`, remedy });
    } else if (verdict.kind === "behind") {
      moved[path] = verdict.safe;
      if (value === verdict.safe) continue;
      problems.push(buildStaleProblem(path, value, `which is at ${at}`, verdict.safe));
    } else if (verdict.kind === "either-signer") {
      inDoubt.push(keySettingsSchema.parse({ ...requested, [path]: at }));
      if (value === at || value === completed) continue;
      const rule = `Pulumi's state is at ${completed}, but the bucket's key record is at ${at}, so the members may be at either step`;
      const remedy = `set it to ${completed} or ${at}, and let one \`pulumi up\` finish (docs/runbooks/state.md#when-the-key-record-is-out-of-date)`;
      problems.push({ path, value, rule, remedy });
    }
  }
  const [value, at] = [requested.sshKeyGeneration, record.keys.sshKeyGeneration];
  const known = mayBeNewer ? [shape] : [shape, ...unfinishedKeys];
  if (known.every(({ sshKeyGeneration = 1 }) => sshKeyGeneration < at)) {
    moved.sshKeyGeneration = at;
    const fact = `and lacks the SSH keys of generation ${at}`;
    if (value <= at) problems.push(buildStaleProblem("sshKeyGeneration", value, fact, `${at + 1}`));
  }
  const isBehind =
    Object.keys(moved).length > 0 ||
    inDoubt.length > 0 ||
    lacksGrants(stored.operatorGrants, record.operatorGrants) ||
    listMissing(ledger.certificates, record.certificates).length > 0 ||
    listMissing(ledger.authorities, record.authorities).length > 0;
  const state = {
    ...stored,
    shape: { ...shape, ...moved },
    // A step in doubt counts as an unfinished run's, so it is remembered until a run finishes.
    unfinishedKeys: [...inDoubt, ...unfinishedKeys].map((each) => ({ ...each, ...moved })),
    operatorGrants: mergeOperatorGrants(stored.operatorGrants, record.operatorGrants),
    // The state's commands no longer tell what the members run, so all of them must run again.
    attempt: isBehind ? stored.run + 1 : stored.attempt,
  };
  return { state, problems, isBehind };
}

/** Builds the next key record, with the fields that only a newer release knows. */
export function updateKeyRecord(
  previous: KeyRecord | undefined,
  ledger: ClientLedger,
  run: Pick<KeyRecord, "attempt" | "keys" | "size" | "operatorGrants">,
): KeyRecord {
  // An expiry alone must not make a run without changes rewrite the record.
  const isKnown = previous && listMissing(previous.certificates, ledger.certificates).length === 0;
  const { certificates } = isKnown ? previous : ledger;
  return { ...previous, ...ledger, certificates, keyOwners: [], ...run };
}
