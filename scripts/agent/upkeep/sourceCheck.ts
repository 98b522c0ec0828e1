/**
 * After a recovery from a member's own data, that member checks the generation's source for damaged
 * values, and raises the alarm. The cluster serves meanwhile.
 */

import { selectLossNotices } from "../../../components/contract/stored/lossNotices.ts";
import { listLossNoticeKeys, raiseLossNotice } from "../adapters/aws/lossNoticeStore.ts";
import { ignoreNotFound } from "../adapters/aws/objectStore.ts";
import type { DifferingChange } from "../adapters/datadir/revisionDiff.ts";
import { getQuotaBytes } from "../adapters/machine/etcdEnvironment.ts";
import { recordEvent } from "../adapters/machine/eventSpool.ts";
import { readMachineMemoryMiB } from "../adapters/machine/memory.ts";
import { writeFileDurably } from "../adapters/os/files.ts";
import { logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { assertFreeSpace, withWorkFolder } from "../adapters/volume/scratch.ts";
import type { SourceComparison } from "../archive/compareSource.ts";
import {
  sourceHolderField,
  type ClusterRecord,
  type StoredGenerationSource,
} from "../cluster/record.ts";
import { checkDrillMemory } from "../decisions/backup/drill.ts";
import {
  isSourceCheckDue,
  sourceCheckStateSchema,
  type SourceCheckState,
} from "../decisions/backup/sourceCheck.ts";
import { describeDamagedValues } from "../decisions/recovery/lossNotices.ts";
import { confirmedGeneration } from "../decisions/upkeep/upkeepPlan.ts";
import type { UpkeepObservation } from "./observe.ts";
import { readStateFile } from "./upkeepState.ts";

interface DueSourceCheck {
  readonly record: ClusterRecord;
  readonly source: StoredGenerationSource;
  /** How often it has begun before. */
  readonly attempts: number;
}

const nameFirstValues = (generation: number): string =>
  `the values that generation ${generation} began with`;

/** Makes no request, because the agent asks every minute. */
export async function findDueSourceCheck(
  view: UpkeepObservation,
): Promise<DueSourceCheck | undefined> {
  const { record, bucketProblem, now } = view;
  if (record?.source.kind !== "snapshot" || bucketProblem !== undefined) return undefined;
  const { generation, source } = record;
  if (generation !== confirmedGeneration(view)) return undefined;
  const last = await readStateFile(paths.sourceCheck, sourceCheckStateSchema.optional(), undefined);
  if (!isSourceCheckDue(last, generation, now)) return undefined;
  return { record, source, attempts: last?.generation === generation ? last.attempts : 0 };
}

export async function checkSourceIfDue(view: UpkeepObservation): Promise<void> {
  const due = await findDueSourceCheck(view);
  if (due === undefined) return;
  const { generation } = due.record;
  const saveState = async (isDone: boolean): Promise<void> => {
    const attempts = due.attempts + 1;
    const state: SourceCheckState = { generation, attempts, triedAt: Date.now(), isDone };
    await writeFileDurably(paths.sourceCheck, JSON.stringify(state));
  };
  await saveState(false);
  try {
    await checkOwnSource(view, due);
  } catch (error) {
    recordEvent("restore", `${nameFirstValues(generation)} are not checked yet: see upkeep's log`);
    throw error;
  }
  await saveState(true);
}

async function checkOwnSource(view: UpkeepObservation, due: DueSourceCheck): Promise<void> {
  const { machine, config, own } = view;
  const { bucket, member } = machine;
  const { record, source } = due;
  // A source expires some time after its generation has a proven backup.
  const head = await bucket.head(source.key).catch(ignoreNotFound);
  if (head?.metadata[sourceHolderField] !== member) return;
  // A new volume has no state, and the damage may be repaired by now.
  const notices = selectLossNotices(
    await listLossNoticeKeys(bucket, 0),
    record,
    view.now,
    Infinity,
  );
  const { generation } = record;
  if (notices.some((id) => id.hasDamagedValues === true && id.generation === generation)) return;
  const shortage = checkDrillMemory(own.status?.dbInUseBytes ?? 0, readMachineMemoryMiB(config));
  if (shortage !== undefined) throw new Error(shortage);
  const checkRoom = async ({ key }: { readonly key: string }): Promise<void> => {
    const dbBytes = Math.max(head.bytes, (await bucket.head(key)).bytes);
    await assertFreeSpace({ dbBytes, quotaBytes: getQuotaBytes(config), copies: 3 });
  };
  // Imported lazily, to keep the agent's memory small.
  const { compareSourceWithArchive } = await import("../archive/compareSource.ts");
  const comparison = await withWorkFolder("drill", (folder) => {
    const workDir = { folder, etcdFolder: paths.etcdFolder, log: logLine, checkRoom };
    return compareSourceWithArchive(bucket, record, source, workDir);
  });
  await reportComparison(view, generation, comparison);
}

/** Only the log names the keys, because events and notices are not guarded like backups. */
async function reportComparison(
  { machine: { bucket, member } }: UpkeepObservation,
  generation: number,
  comparison: SourceComparison | undefined,
): Promise<void> {
  if (comparison === undefined || comparison.count === 0) {
    const result = comparison
      ? `match the bucket's, up to revision ${comparison.upTo}`
      : "cannot be checked, because the bucket has no usable backup from before them";
    recordEvent("restore", `${nameFirstValues(generation)} ${result}`);
    return;
  }
  for (const change of comparison.listed) logLine(describeDamagedChange(change));
  const notice = describeDamagedValues(member, generation, comparison);
  const id = { member, at: Date.now(), generation, hasDamagedValues: true };
  await raiseLossNotice(bucket, id, notice);
  recordEvent("alarm", `${notice.what}. Missing: ${notice.missing}`);
}

function describeDamagedChange({ revision, expectedKey, actualKey }: DifferingChange): string {
  const quoteKey = (key: string): string => JSON.stringify(Buffer.from(key, "latin1").toString());
  const renamed = actualKey === expectedKey ? "" : `, stored as ${quoteKey(actualKey)}`;
  return `damaged value: revision ${revision}, key ${quoteKey(expectedKey)}${renamed}`;
}
