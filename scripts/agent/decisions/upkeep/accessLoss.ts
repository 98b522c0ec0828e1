/** Decides whether a change of etcd's users and roles may have taken access from any client. */

import { z } from "zod";

import { etcdRootUser, KeyAccess } from "../../../../components/contract/access/accessControl.ts";
import { prefixToKeyRange, type EtcdAuthState, type KeyRangePermission } from "./accessControl.ts";

const permissionSchema = z.object({ key: z.string(), end: z.string(), access: z.enum(KeyAccess) });

/** etcd's users with their roles, and its roles with their permissions. */
const definitionsSchema = z.object({
  users: z.array(z.tuple([z.string(), z.array(z.string()).readonly()])),
  roles: z.array(z.tuple([z.string(), z.array(permissionSchema).readonly()])),
});

type AuthDefinitions = z.infer<typeof definitionsSchema>;

/** Each user's permissions at one auth revision; `off` while every client has full access. */
export const enforcedPermissionsSchema = z.union([
  z.literal("off"),
  z.object({
    revision: z.string(),
    users: z.array(z.tuple([z.string(), z.array(permissionSchema)])),
    /** Absent if they are not known. Then they explain no rise of the revision. */
    definitions: definitionsSchema.optional(),
    /** The time from which etcd's log may have a disable that has not been looked for. */
    logSince: z.number().optional(),
    /** Set if the revision has just changed, so that lines may not have reached the journal. */
    isLogPending: z.boolean().optional(),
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
  return {
    revision,
    users: [...users].map(([name, own]) => [name, own.flatMap(listGranted)]),
    definitions: { users: [...users], roles: [...roles] },
  };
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

/** For each user or role, what it was granted, by the name that a grant or a revocation gives. */
type GrantsByOwner = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** Adding or deleting an owner takes one call, and so does each grant that differs. */
function countGrantChanges(before: GrantsByOwner, now: GrantsByOwner): number {
  let count = [...before.keys()].filter((owner) => !now.has(owner)).length;
  for (const [owner, grants] of now) {
    const earlier = before.get(owner);
    const names = new Set([...(earlier?.keys() ?? []), ...grants.keys()]);
    const changed = [...names].filter((name) => earlier?.get(name) !== grants.get(name));
    count += changed.length + (earlier === undefined ? 1 : 0);
  }
  return count;
}

/**
 * Counts the calls that lead straight from one state to the other. etcd raises its auth revision by
 * one for each of them, for a new password and for a disable, but not for an enable.
 */
function countVisibleChanges(before: AuthDefinitions, now: AuthDefinitions): number {
  // Deleting a role takes it from its users in the same call. The role root need not exist.
  const remaining = new Set([etcdRootUser, ...now.roles.map(([role]) => role)]);
  const mapUsers = ({ users }: AuthDefinitions): GrantsByOwner =>
    new Map(
      users.map(([user, own]) => [
        user,
        new Map(own.filter((role) => remaining.has(role)).map((role) => [role, "granted"])),
      ]),
    );
  // etcd shows a permission for the role root that no call has granted.
  const mapRoles = ({ roles }: AuthDefinitions): GrantsByOwner =>
    new Map(
      roles.map(([role, own]) => [
        role,
        new Map(role === etcdRootUser ? [] : own.map((it) => [`${it.key}-${it.end}`, it.access])),
      ]),
    );
  return (
    countGrantChanges(mapUsers(before), mapUsers(now)) +
    countGrantChanges(mapRoles(before), mapRoles(now))
  );
}

/**
 * Says what was taken away; undefined if every user may still do all that it could at any time
 * since `before`.
 */
export function describeAccessLoss(
  before: EnforcedPermissions,
  now: EnforcedPermissions,
): string | undefined {
  if (now === "off") return undefined;
  if (before === "off") return "access control is on now";
  if (before.revision === now.revision) return undefined;
  if (now.definitions === undefined) return "etcd's users have changed, and it refuses the agent";
  const current = new Map(now.users);
  const [user] =
    before.users.find(([name, earlier]) => {
      const granted = (current.get(name) ?? []).toSorted((a, b) => (a.key < b.key ? -1 : 1));
      return !earlier.every((each) => coversPermission(granted, each));
    }) ?? [];
  if (user !== undefined) return `the user ${JSON.stringify(user)} has lost permissions`;
  const visible = before.definitions && countVisibleChanges(before.definitions, now.definitions);
  // A smaller rise means that something was deleted and made again, which can hide a disable too.
  return Number(now.revision) - Number(before.revision) === visible
    ? undefined
    : "access control was off, or was changed in a way that left no trace";
}
