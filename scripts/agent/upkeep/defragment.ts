/** Defragments members, as decisions/defragment.ts has decided. */

import type { DefragAction } from "../decisions/defragment.ts";
import { until } from "../adapters/os/retry.ts";
import { throughEndpoint, type ClientTls, type EtcdEndpoint } from "../adapters/etcd/client.ts";
import { say } from "../adapters/os/log.ts";
import type { MemberStatus } from "../cluster/memberList.ts";

/** Milliseconds for a defragmentation: a base, and an amount per GiB; some 100 MB/s are usual. */
const defragmentMs = (dbBytes: number): number => 60_000 + 60_000 * (dbBytes / 2 ** 30);

const askMs = 5000;

/** Seconds for a member to become healthy after a defragmentation. */
const againSeconds = 60;

/** A member to act on. */
export interface DefragTarget {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly dbBytes: number;
}

/** What the actions need. */
export interface DefragContext {
  readonly self: string;
  readonly targets: readonly DefragTarget[];
  readonly tls: ClientTls;
}

/** What was done. */
export interface DefragDone {
  readonly action: DefragAction["kind"];
  /** Members that were defragmented. */
  readonly defragmented: readonly string[];
  /** In words, for `status`. */
  readonly said: string;
}

/** Acts; throws when that fails, and the next run decides again. */
export async function runDefrag(action: DefragAction, context: DefragContext): Promise<DefragDone> {
  switch (action.kind) {
    case "idle":
      return { action: "idle", defragmented: [], said: action.reason };
    case "defragment": {
      const { said } = await defragment(targetOf(context, action.member), context.tls);
      return { action: "defragment", defragmented: [action.member], said };
    }
    case "handOver": {
      const to = targetOf(context, action.to);
      await asked(targetOf(context, context.self), context.tls, (etcd) => etcd.moveLeader(to.id));
      return {
        action: "handOver",
        defragmented: [],
        said: `handed leadership to ${to.name}, so that this member can be defragmented`,
      };
    }
  }
}

function targetOf({ targets }: DefragContext, name: string): DefragTarget {
  const target = targets.find((each) => each.name === name);
  if (target === undefined) {
    throw new Error(`${name} did not answer`);
  }
  return target;
}

async function asked<T>(
  { address }: Pick<DefragTarget, "address">,
  tls: ClientTls,
  action: (etcd: EtcdEndpoint) => Promise<T>,
): Promise<T> {
  return throughEndpoint(address, askMs, action, tls);
}

/** Defragments one member, and waits until it is healthy again. */
export async function defragment(
  target: Omit<DefragTarget, "id">,
  tls: ClientTls,
): Promise<{ readonly said: string; readonly after: MemberStatus }> {
  const started = performance.now();
  const after = await asked(target, tls, async (etcd) => {
    await etcd.defragment(defragmentMs(target.dbBytes));
    return until(againSeconds, async () => {
      await etcd.linearizableRead();
      return etcd.status();
    });
  });
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  const said = `defragmented ${target.name} in ${seconds} s: ${target.dbBytes} bytes became ${after.dbSizeBytes}`;
  say(said);
  return { said, after };
}
