/** The task of upkeep that keeps etcd's users and roles as they are configured. */

import { canonicalJson } from "../../../components/contract/canonicalJson.ts";
import {
  accessStatus,
  throughEndpoint,
  type AccessStatus,
  type EtcdEndpoint,
} from "../adapters/etcd/client.ts";
import { keepAccess } from "./accessControl.ts";
import type { UpkeepState } from "./lastRun.ts";
import { type UpkeepView, tlsIfThere } from "./observe.ts";

/** Milliseconds for a call about users and roles, which goes through a quorum. */
const accessAskMs = 5000;

/** What access control was last found to match. */
type Aligned = UpkeepState["access"];

/** Whether etcd's users and roles, or the desired ones, have changed since they were last brought in line; one cheap call. */
export async function isAccessDue(view: UpkeepView, last: Aligned): Promise<boolean> {
  const status = await asLeader(view, ({ access }) => accessStatus(access));
  return status !== undefined && differs(view, last, status);
}

/** Brings users and roles in line if that is due, and returns what they match then. */
export async function alignAccess(
  view: UpkeepView,
  last: Aligned,
  report: (what: string) => void,
): Promise<Aligned> {
  return asLeader(view, async ({ access }) => {
    const status = await accessStatus(access);
    if (!differs(view, last, status)) return undefined;
    const desired = view.config.access;
    const done = await keepAccess(access, desired, status.enabled);
    if (done.length > 0) report(done.join("; "));
    const { revision } = await accessStatus(access);
    return { desired: canonicalJson(desired), revision };
  });
}

function differs(
  { config }: UpkeepView,
  last: Aligned,
  { enabled, revision }: AccessStatus,
): boolean {
  const right = last?.desired === canonicalJson(config.access) && last.revision === revision;
  return enabled !== config.access.enabled || !right;
}

/** Only the leader's agent does what concerns the whole cluster. */
async function asLeader<T>(
  { config, own }: UpkeepView,
  ask: (endpoint: EtcdEndpoint) => Promise<T>,
): Promise<T | undefined> {
  const { status } = own;
  if (status === undefined || status.leader !== status.id) return undefined;
  const tls = await tlsIfThere();
  return tls === undefined ? undefined : throughEndpoint(config.address, accessAskMs, ask, tls);
}
