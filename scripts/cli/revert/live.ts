/** Reads and writes the live keys for a revert. */

import { Range, type IKeyValue, type IRequestOp } from "etcd3";
import pMap from "p-map";
import {
  createKeyTest,
  getSelectedName,
  type KeySelection,
} from "../../../components/contract/api/keySelection.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { keysResponseLimits } from "../../../components/contract/api/pastKeys.ts";
import {
  isCompactedError,
  isAgentKey,
  isTooLargeError,
  errorMatches,
  etcdCallsAtOnce,
  type FailoverEtcdClient,
} from "../migration/failoverClient.ts";
import {
  batchRevertWrites,
  hasSameValueAndLease,
  planRevert,
  type KeyValueAndLease,
  type SkippedKey,
  type LiveKeyMetadata,
  type RevertPlan,
  type RevertWrite,
} from "./plan.ts";

const latin1ToBuffer = (text: string): Buffer => Buffer.from(text, "latin1");

const toKeyContent = ({ value, lease }: IKeyValue): KeyValueAndLease => ({
  value: value.toString("latin1"),
  lease,
});

/** A revert plan, with the live keys and the revision that it was computed from. */
export interface LiveRevertPlan extends RevertPlan {
  readonly revision: bigint;
  readonly present: ReadonlyMap<string, LiveKeyMetadata>;
}

/**
 * Compares the past keys with the live ones, at one revision. The agents' own keys are left out.
 *
 * @param show gets the current step, with a count
 */
export async function planRevertFromLiveKeys(
  etcd: FailoverEtcdClient,
  selection: KeySelection,
  keys: AgentResponse<"keys">["keys"],
  onlyMissing = false,
  show: (step: string) => void = () => undefined,
): Promise<LiveRevertPlan> {
  const past = new Map<string, KeyValueAndLease>();
  const selects = createKeyTest(selection);
  for (const { key, value, ...rest } of keys) {
    const [name, content] = [Buffer.from(key, "base64"), Buffer.from(value, "base64")];
    // The keys come from a member's machine, which may be compromised.
    if (!selects(name.toString("latin1"))) {
      throw new Error("the member has named a key outside of the selection");
    }
    if (!isAgentKey(name))
      past.set(name.toString("latin1"), { value: content.toString("latin1"), ...rest });
  }
  const revision = await etcd.revision();
  const present = await readLiveKeys(etcd, selection, revision, past, show).catch(
    (error: unknown) => {
      if (!isCompactedError(error)) throw error;
      throw new Error(
        `etcd compacted its history during the comparison (${errorMessage(error)}): run the command again`,
      );
    },
  );
  const compared = onlyMissing ? new Map<string, LiveKeyMetadata>() : present;
  if (onlyMissing) for (const key of present.keys()) past.delete(key);
  const ended = new Set<string>();
  const differing = [...past].filter(([key]) => present.get(key)?.isUnchanged !== true);
  const leases = [...new Set(differing.map(([, { lease }]) => lease))].filter((id) => id !== "0");
  let checked = 0;
  await pMap(
    leases,
    async (ID) => {
      if (await hasLeaseEnded(etcd, ID)) ended.add(ID);
      show(`checking leases: ${(checked += 1)} of ${leases.length}`);
    },
    { concurrency: etcdCallsAtOnce },
  );
  return { ...planRevert(past, compared, ended), revision, present };
}

async function hasLeaseEnded(etcd: FailoverEtcdClient, ID: string): Promise<boolean> {
  if (ID === "0") return false;
  const { TTL } = await etcd.ask(async (client) => client.leaseClient.leaseTimeToLive({ ID }));
  return Number(TTL) < 0;
}

async function readLiveKeys(
  etcd: FailoverEtcdClient,
  selection: KeySelection,
  revision: bigint,
  past: ReadonlyMap<string, KeyValueAndLease>,
  show: (step: string) => void,
): Promise<Map<string, LiveKeyMetadata>> {
  const name = getSelectedName(selection);
  const { start, end } = "key" in selection ? new Range(name, `${name}\0`) : Range.prefix(name);
  const present = new Map<string, LiveKeyMetadata>();
  for await (const page of etcd.pages(revision, [{ key: start, range_end: end }])) {
    for (const each of page.filter(({ key }) => !isAgentKey(key))) {
      const key = each.key.toString("latin1");
      present.set(key, {
        lease: each.lease,
        modRevision: each.mod_revision,
        valueBytes: each.value.length,
        isUnchanged: past.has(key) && hasSameValueAndLease(past.get(key), toKeyContent(each)),
      });
    }
    show(`reading the live keys: ${present.size}`);
    if (present.size > 2 * keysResponseLimits.keys) {
      throw new Error(
        `more than ${2 * keysResponseLimits.keys} keys begin with ${name} now: revert longer prefixes, one after another`,
      );
    }
  }
  return present;
}

/** The keys that were not written, and the error that ended the writes early, if any. */
export interface RevertWriteResult {
  readonly leftAlone: readonly SkippedKey[];
  /** Keys that were deleted instead of changed, because their leases ended after the plan. */
  readonly deleted: readonly string[];
  readonly failure?: string;
}

/**
 * Makes the writes, until `signal` is aborted. `done` gets the number of writes so far, and
 * `onRevision` each revision that etcd reports for them.
 */
export async function applyRevertWrites(
  etcd: FailoverEtcdClient,
  writes: readonly RevertWrite[],
  done: (count: number) => void,
  signal?: AbortSignal,
  onRevision?: (revision: number) => void,
): Promise<RevertWriteResult> {
  const leftAlone: SkippedKey[] = [];
  const leave = (some: readonly RevertWrite[], reason: SkippedKey["reason"]): void => {
    for (const { key } of some) leftAlone.push({ key, reason });
  };
  const deleted: string[] = [];
  const queue = batchRevertWrites(writes);
  let count = 0;
  let lateDelete: RevertWrite | undefined;
  while (queue.length > 0 && signal?.aborted !== true) {
    const batch = queue.shift() ?? [];
    try {
      const result = await applyRevertBatch(etcd, batch, onRevision);
      leftAlone.push(...result.leftAlone);
      deleted.push(...result.deleted);
      if (lateDelete && batch[0] === lateDelete && result.leftAlone.length === 0)
        deleted.push(lateDelete.key);
    } catch (error) {
      if (!isTooLargeError(error) && !errorMatches(error, /lease not found/)) {
        // etcd may have applied the batch, even if it answered that the database is full.
        leave(batch, "unconfirmed");
        leave(queue.flat(), "notReached");
        return { leftAlone, deleted, failure: errorMessage(error) };
      }
      // etcd refuses the whole batch because of one write.
      if (batch.length > 1) {
        queue.unshift(...batch.map((write) => [write]));
        continue;
      }
      const [write] = batch;
      if (write?.deletesIfLeaseEnds === true && !isTooLargeError(error)) {
        lateDelete = { kind: "delete", key: write.key, seen: write.seen };
        queue.unshift([lateDelete]);
        continue;
      }
      leave(batch, isTooLargeError(error) ? "tooLarge" : "leaseEnded");
    }
    done((count += batch.length));
  }
  leave(queue.flat(), "notReached");
  return { leftAlone, deleted };
}

/** Wraps a write in its own nested transaction, so that one changed key does not fail the batch. */
function buildConditionalWrite({ key: name, seen, content }: RevertWrite): IRequestOp {
  const key = latin1ToBuffer(name);
  const write: IRequestOp =
    content === undefined
      ? { request_delete_range: { key } }
      : { request_put: { key, value: latin1ToBuffer(content.value), lease: content.lease } };
  return {
    request_txn: {
      compare: [{ key, target: "Mod", result: "Equal", mod_revision: seen }],
      success: [write],
      failure: [{ request_range: { key, keys_only: content === undefined } }],
    },
  };
}

async function applyRevertBatch(
  etcd: FailoverEtcdClient,
  batch: readonly RevertWrite[],
  onRevision?: (revision: number) => void,
): Promise<RevertWriteResult> {
  const { header, responses } = await etcd.ask(async (client) =>
    client.kv.txn({ success: batch.map(buildConditionalWrite) }),
  );
  // Without a write, the header has the revision of someone else's.
  if (responses.some((each) => each.response_txn.succeeded)) onRevision?.(Number(header.revision));
  const leftAlone: SkippedKey[] = [];
  const deleted: string[] = [];
  for (const [at, { key, content, deletesIfLeaseEnds }] of batch.entries()) {
    const answer = responses[at]?.response_txn;
    if (answer === undefined) throw new Error("etcd has not answered for every key");
    const [now] = answer.succeeded ? [] : (answer.responses[0]?.response_range.kvs ?? []);
    // A retry after a lost response finds its own write, which counts as success.
    if (answer.succeeded || hasSameValueAndLease(content, now && toKeyContent(now))) continue;
    // So does a key that is gone, if the lease that it was to get has ended.
    const mayBeDeleted = now === undefined && deletesIfLeaseEnds === true;
    if (mayBeDeleted && (await hasLeaseEnded(etcd, content?.lease ?? "0"))) deleted.push(key);
    else leftAlone.push({ key, reason: "changedMeanwhile" });
  }
  return { leftAlone, deleted };
}
