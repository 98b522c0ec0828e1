/** Decides whether a change of etcd's users and roles has taken access away from any client. */

import { z } from "zod";

import { etcdRootUser, KeyAccess } from "../../../../components/contract/access/accessControl.ts";
import { prefixToKeyRange, type EtcdAuthState, type KeyRangePermission } from "./accessControl.ts";

const permissionSchema = z.object({ key: z.string(), end: z.string(), access: z.enum(KeyAccess) });

/** Each user's permissions at one auth revision; `off` while every client has full access. */
export const enforcedPermissionsSchema = z.union([
  z.literal("off"),
  z.object({
    revision: z.string(),
    users: z.array(z.tuple([z.string(), z.array(permissionSchema)])),
  }),
]);

export type EnforcedPermissions = z.infer<typeof enforcedPermissionsSchema>;

const fullAccess: KeyRangePermission = { ...prefixToKeyRange(""), access: KeyAccess.readwrite };

export function resolvePermissions(
  { enabled, users, roles }: EtcdAuthState,
  revision: string,
): EnforcedPermissions {
  if (!enabled) return "off";
  const listGranted = (role: string): readonly KeyRangePermission[] =>
    role === etcdRootUser ? [fullAccess] : (roles.get(role) ?? []);
  return { revision, users: [...users].map(([name, own]) => [name, own.flatMap(listGranted)]) };
}

/** In etcd, no end means a single key, and a zero byte means no limit. "g" sorts after any hex. */
function resolveRangeEnd({ key, end }: KeyRangePermission): string {
  if (end === "") return `${key}00`;
  return end === "00" ? "g" : end;
}

/** Whether some permissions, sorted by key, together allow all that an earlier one did. */
function coversPermission(
  granted: readonly KeyRangePermission[],
  earlier: KeyRangePermission,
): boolean {
  const needs =
    earlier.access === KeyAccess.readwrite ? [KeyAccess.read, KeyAccess.write] : [earlier.access];
  return needs.every((need) => {
    let reached = earlier.key;
    for (const each of granted) {
      const continues = each.key <= reached && reached < resolveRangeEnd(each);
      if (continues && [need, KeyAccess.readwrite].includes(each.access))
        reached = resolveRangeEnd(each);
    }
    return reached >= resolveRangeEnd(earlier);
  });
}

/** Says what was taken away; undefined if every user may still do all that it could. */
export function describeAccessLoss(
  before: EnforcedPermissions,
  now: EnforcedPermissions,
): string | undefined {
  if (now === "off") return undefined;
  if (before === "off") return "access control is on now";
  const current = new Map(now.users);
  const [user] =
    before.users.find(([name, earlier]) => {
      const granted = (current.get(name) ?? []).toSorted((a, b) => (a.key < b.key ? -1 : 1));
      return !earlier.every((each) => coversPermission(granted, each));
    }) ?? [];
  return user === undefined ? undefined : `the user ${JSON.stringify(user)} has lost permissions`;
}
