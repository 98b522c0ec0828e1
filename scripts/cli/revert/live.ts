/** Reads and writes the live keys for a revert. */

import { Range, type IKeyValue, type IRequestOp, type IResponseOp } from "etcd3";
import type { AgentAnswer } from "../../../components/contract/agentApi.ts";
import { pastKeysLimits } from "../../../components/contract/pastKeys.ts";
import { isOwn, type Etcd } from "../migration/etcd.ts";
import {
  batchesOf,
  isSame,
  planRevert,
  type Content,
  type LeftAlone,
  type Present,
  type RevertPlan,
  type Write,
} from "./plan.ts";

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

const contentOf = ({ value, lease }: IKeyValue): Content => ({
  value: value.toString("latin1"),
  lease,
});

/** Compares the past keys with the live ones, at one revision. The agents' own keys are left out. */
export async function compareWithLive(
  etcd: Etcd,
  prefix: string,
  keys: AgentAnswer<"keys">["keys"],
): Promise<RevertPlan & { readonly revision: bigint }> {
  const past = new Map<string, Content>();
  for (const { key, value, lease } of keys) {
    const [name, content] = [Buffer.from(key, "base64"), Buffer.from(value, "base64")];
    // The answer comes from a machine.
    if (!name.toString("latin1").startsWith(Buffer.from(prefix).toString("latin1"))) {
      throw new Error("the member has named a key outside of the prefix");
    }
    if (!isOwn(name))
      past.set(name.toString("latin1"), { value: content.toString("latin1"), lease });
  }
  const revision = await etcd.revision();
  const present = await presentKeys(etcd, prefix, revision);
  const ended = new Set<string>();
  const differing = [...past].filter(([key, content]) => !isSame(content, present.get(key)));
  for (const ID of new Set(differing.map(([, { lease }]) => lease))) {
    if (ID === "0") continue;
    const { TTL } = await etcd.ask(async (client) => client.leaseClient.leaseTimeToLive({ ID }));
    if (Number(TTL) < 0) ended.add(ID);
  }
  return { ...planRevert(past, present, ended), revision };
}

async function presentKeys(
  etcd: Etcd,
  prefix: string,
  revision: bigint,
): Promise<Map<string, Present>> {
  const { start, end } = Range.prefix(prefix);
  const present = new Map<string, Present>();
  for await (const page of etcd.pages(revision, [{ key: start, range_end: end }])) {
    for (const each of page.filter(({ key }) => !isOwn(key))) {
      present.set(each.key.toString("latin1"), {
        ...contentOf(each),
        modRevision: each.mod_revision,
      });
    }
    if (present.size > 2 * pastKeysLimits.keys) {
      throw new Error(
        `more than ${2 * pastKeysLimits.keys} keys begin with ${prefix} now: revert longer prefixes, one after another`,
      );
    }
  }
  return present;
}

/** Makes the writes; returns the keys that were left alone. `done` gets the number of writes so far. */
export async function applyWrites(
  etcd: Etcd,
  writes: readonly Write[],
  done: (count: number) => void,
): Promise<LeftAlone[]> {
  const leftAlone: LeftAlone[] = [];
  let count = 0;
  for (const batch of batchesOf(writes)) {
    leftAlone.push(...(await applyBatch(etcd, batch)));
    done((count += batch.length));
  }
  return leftAlone;
}

/** Each write is a transaction of its own inside the batch, so that one changed key does not stop the others. */
function guarded({ key: name, seen, content }: Write): IRequestOp {
  const key = bytesOf(name);
  const write: IRequestOp =
    content === undefined
      ? { request_delete_range: { key } }
      : { request_put: { key, value: bytesOf(content.value), lease: content.lease } };
  return {
    request_txn: {
      compare: [{ key, target: "Mod", result: "Equal", mod_revision: seen }],
      success: [write],
      failure: [{ request_range: { key } }],
    },
  };
}

async function applyBatch(etcd: Etcd, batch: readonly Write[]): Promise<LeftAlone[]> {
  let responses: readonly IResponseOp[];
  try {
    ({ responses } = await etcd.ask(async (client) =>
      client.kv.txn({ success: batch.map(guarded) }),
    ));
  } catch (error) {
    if (!(error instanceof Error) || !error.message.includes("lease not found")) throw error;
    // A lease has ended since the plan, and etcd refuses the whole batch.
    if (batch.length === 1) return batch.map(({ key }) => ({ key, reason: "leaseEnded" }));
    const leftAlone: LeftAlone[] = [];
    for (const write of batch) leftAlone.push(...(await applyBatch(etcd, [write])));
    return leftAlone;
  }
  return batch.flatMap(({ key, content }, at): LeftAlone[] => {
    const answer = responses[at]?.response_txn;
    if (answer === undefined) throw new Error("etcd has not answered for every key");
    const [now] = answer.succeeded ? [] : (answer.responses[0]?.response_range.kvs ?? []);
    // A request that is repeated after a lost answer finds its own write.
    const isDone = answer.succeeded || isSame(content, now && contentOf(now));
    return isDone ? [] : [{ key, reason: "changedMeanwhile" }];
  });
}
