/** Gathers the facts about both ends before a move, and explains them to the operator. */

import type { Etcd } from "./etcd.ts";

/** One end. */
interface End {
  readonly version: string;
  readonly revision: bigint;
  readonly keys: number;
}

/** Both ends. */
export interface Facts {
  readonly from: End;
  readonly to: End;
  /** Whether the old one holds Kubernetes data. */
  readonly isKubernetes: boolean;
  /** Whether the old one has access control on. */
  readonly hasUsers: boolean;
}

/** Asks both. */
export async function factsOf(from: Etcd, to: Etcd): Promise<Facts> {
  const end = async (etcd: Etcd): Promise<End> => {
    const { version } = await etcd.ask(async (client) => client.maintenance.status());
    return { version, revision: await etcd.revision(), keys: await etcd.count() };
  };
  const { count } = await from.ask(async (client) =>
    client.kv.range({
      key: Buffer.from("/registry/"),
      range_end: Buffer.from("/registry0"),
      count_only: true,
    }),
  );
  const { enabled } = await from.ask(async (client) => client.auth.authStatus());
  return {
    from: await end(from),
    to: await end(to),
    isKubernetes: count !== "0",
    hasUsers: enabled,
  };
}

/** What is carried over, what is not, and what the switch does. */
export function introduction({ from, to, hasUsers }: Facts, isSnapshot: boolean): string {
  return [
    `from  etcd ${from.version}, ${from.keys} keys, revision ${from.revision}`,
    `to    etcd ${to.version}, ${to.keys} keys, revision ${to.revision}`,
    "",
    "Copied: keys, values and leases. Each lease keeps its id and starts again with its full time.",
    `Not copied: the history, ${hasUsers ? "users and roles (access control is on there)" : "users and roles"}.`,
    "Revisions differ: clients that watch have to read everything again.",
    "",
    ...(isSnapshot ? [] : theSwitch),
  ].join("\n");
}

const theSwitch = [
  "The switch makes the old etcd read-only. Its clients are told `etcdserver: corrupt cluster`, though nothing is damaged;",
  "`etcdctl alarm disarm` there lets them write again.",
  "",
];

/** Why it should not begin; undefined when it may. */
export function blocker({ from, to, isKubernetes }: Facts): string | undefined {
  return isKubernetes && to.revision <= from.revision
    ? `Kubernetes' clients remember revisions, and would miss changes after a move from revision ${from.revision} to ${to.revision}: raise the new etcd's first (docs/moving.md#kubernetes), or add --revisions-go-back, and restart everything that watches after the move`
    : undefined;
}
