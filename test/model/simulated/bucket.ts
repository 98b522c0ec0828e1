/**
 * The bucket, and the files that come from it or go there: a file is known by its hash, and
 * `world.contents` has what is in it.
 */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { PutCondition } from "../../../scripts/agent/adapters/aws/objectStore.ts";
import type {
  RollCallAttestation,
  MemberReport,
} from "../../../scripts/agent/cluster/memberReports.ts";
import type { BackupCandidate } from "../../../scripts/agent/decisions/facts.ts";
import type {
  ClusterRecord,
  ClusterRecordContent,
  StartingMember,
} from "../../../scripts/agent/cluster/record.ts";
import { acting, done, gone, pause } from "../coroutines.ts";
import { Abandoned } from "../etcd.ts";
import { configurationAt, positionAt, writesOf } from "../log.ts";
import { withLog } from "../logArchive.ts";
import { join as joined, put, putRecord, read, readRecord } from "../store.ts";
import { folderAt } from "./disk.ts";

export class BadObjectError extends Error {}

type Unused = unknown;

// The cluster record.

/** Ids are the same in every run, so that the same seed gives the same one. */
const firstIds = { clusterUid: "00000000-0000-4000-8000-000000000000", token: "first" };

export async function createClusterRecord(): Promise<void> {
  const { world, machine } = acting();
  const { firstRecord } = world.rules.transitions;
  const initialMembers = [...world.members.values()]
    .filter(({ index }) => index < world.scenario.size)
    .map(({ name, address, configured }) => ({ name, address, volumeId: configured }));
  const first = firstRecord({ cluster: "model", initialMembers } as unknown as Parameters<
    typeof firstRecord
  >[0]);
  await gone(putRecord(world, machine.member, { ...first, ...firstIds }, undefined));
}

export const readClusterRecord = () => gone(readRecord(acting().world, acting().machine.member));

export async function writeClusterRecord(
  _store: Unused,
  next: ClusterRecordContent,
  condition: PutCondition,
): Promise<"done" | "lost"> {
  const { world, machine } = acting();
  const etag = "ifMatch" in condition ? condition.ifMatch : undefined;
  const outcome = await gone(putRecord(world, machine.member, next, etag));
  return outcome === "done" ? "done" : "lost";
}

export function markMemberJoined(
  _store: Unused,
  starting: StartingMember,
  generation: number,
): Promise<ClusterRecord> {
  const { world, machine } = acting();
  return gone(joined(world, machine.member, starting, generation));
}

// Reports and attestations.

async function reachBucket(purpose: string): Promise<void> {
  await pause(purpose);
  if (!acting().machine.member.s3) throw new Abandoned("S3 does not answer");
}

async function readFromAllMembers(
  { roster }: ClusterRecord,
  buildKey: (member: string) => string,
): Promise<unknown[]> {
  await reachBucket(`reads what ${roster.length} members say`);
  return roster.flatMap(({ name }) => acting().world.bucket.get(buildKey(name))?.value ?? []);
}

export function readMemberReports(_store: Unused, record: ClusterRecord): Promise<unknown[]> {
  return readFromAllMembers(record, (member) => bucketKeys.report(member));
}

export function readAttestations(
  _store: Unused,
  record: ClusterRecord,
  epoch: number,
): Promise<unknown[]> {
  const takesOlder = !acting().world.rules.order.epochs && record.phase === "rollCall";
  return readFromAllMembers(record, (member) =>
    bucketKeys.attestation(takesOlder ? findLastAttestedEpoch(member, epoch) : epoch, member),
  );
}

/** Only a broken variant looks at earlier epochs. */
function findLastAttestedEpoch(member: string, epoch: number): number {
  for (let each = epoch; each > 0; each -= 1) {
    if (acting().world.bucket.get(bucketKeys.attestation(each, member)) !== undefined) return each;
  }
  return epoch;
}

export async function readMemberReport(
  _store: Unused,
  member: string,
): Promise<MemberReport | undefined> {
  const { world, machine } = acting();
  return (await gone(read(world, machine.member, bucketKeys.report(member)))) as
    MemberReport | undefined;
}

export async function putMemberReport(_store: Unused, report: MemberReport): Promise<void> {
  const { world, machine } = acting();
  await gone(put(world, machine.member, bucketKeys.report(report.member), report, "any"));
}

export async function putAttestation(
  _store: Unused,
  attestation: RollCallAttestation,
): Promise<void> {
  const { world, machine } = acting();
  const { epoch, member } = attestation;
  world.evidence.set(attestation, new Set(machine.read));
  const key = bucketKeys.attestation(epoch, member);
  await gone(put(world, machine.member, key, attestation, "absent"));
}

/** No decision depends on a notice. */
export const keepLossNotice = (): Promise<void> => done(undefined);
export const putLossNotice = (): Promise<boolean> => done(true);

// Sources and backups.

export async function listBackups(): Promise<BackupCandidate[]> {
  await reachBucket("lists the backups");
  const { world, processState } = acting();
  return [...withLog(world, [...processState.unreadable])];
}

export async function upload(
  key: string,
  _file: string,
  { sha256 }: { readonly sha256: string },
): Promise<"done" | "refused"> {
  const { world, machine } = acting();
  return gone(put(world, machine.member, key, sha256, "absent"));
}

/**
 * The simulated S3 is either there or away for a long time, so asking again would change nothing.
 */
export const retryWhileThrottled = <T>(ask: () => Promise<T>): Promise<T> => ask();

/** Only the hash tells two files apart here. */
export const head = (): Promise<{ bytes: number }> => done({ bytes: 0 });

export async function probe(key: string): Promise<"readable" | "missing"> {
  return (await hashOf(key)) === undefined ? "missing" : "readable";
}

export async function hashOf(key: string): Promise<unknown> {
  const { world, machine } = acting();
  return gone(read(world, machine.member, key));
}

export async function fetchVerifiedSnapshot(
  _bucket: Unused,
  { key, sha256 }: { readonly key: string; readonly sha256: string },
  file: string,
  _etcdFolder: string,
  trial: () => Promise<void> = () => done(undefined),
): Promise<void> {
  const { world, machine } = acting();
  const stored = await gone(read(world, machine.member, key));
  const actual =
    typeof stored === "string" ? stored : (stored as BackupCandidate | undefined)?.sha256;
  if (actual !== sha256 || world.contents.get(sha256)?.readable !== true) {
    throw new BadObjectError(`${key} is not what it was`);
  }
  machine.files.set(file, sha256);
  await trial();
}

export const download = (key: string, sha256: string, file: string) =>
  fetchVerifiedSnapshot(undefined, { key, sha256 }, file, "");
export const checkDownloadedFile = (_file: string, _sha256: string, trial: () => unknown) =>
  trial();
export const fetchBackup = fetchVerifiedSnapshot;

export class SurvivorRecoveryError extends Error {
  readonly reason = "survivorDoesNotReplay";
}

/**
 * The whole log of a member as a file. test/integration/agent/survivor.test.ts has the real one.
 */
export async function snapshotSurvivorData({
  dataDirectory,
  workFolder,
}: {
  readonly dataDirectory: string;
  readonly workFolder: string;
}): Promise<object> {
  await pause("recovers its copy");
  const { world, machine } = acting();
  const assembled = machine.files.get(dataDirectory);
  if (assembled !== undefined) {
    machine.files.set(workFolder, assembled);
    return { file: workFolder, sha256: assembled, term: 0n, index: 0n };
  }
  const { damage, wal } = folderAt(dataDirectory) ?? {};
  if (damage !== undefined || wal?.base === undefined) {
    throw new SurvivorRecoveryError(damage ?? "it is empty");
  }
  const last = configurationAt(wal, wal.entries.length);
  if (!last.voters.includes(wal.id) && !world.scenario.nonVoters) {
    throw new SurvivorRecoveryError("it is not a voter's");
  }
  const { term, index } = positionAt(wal, wal.entries.length);
  const upTo = world.rules.order.raiseCommit ? wal.entries.length : wal.commit;
  const sha256 = world.unique("sha");
  world.contents.set(sha256, { writes: writesOf(wal, upTo), readable: true });
  machine.files.set(workFolder, sha256);
  return { file: workFolder, sha256, term: BigInt(term), index: BigInt(index) };
}
