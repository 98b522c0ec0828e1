/**
 * etcd's role-based access control. A user is the common name of a client certificate; only
 * clients of the JSON gateway log in with a password. Agents and operators have full access, and
 * every other user has the configured permissions.
 */

import type { SettingProblem } from "../util/problems.ts";
import { allMemberNames } from "../names/storage.ts";

/** The kinds of access that a permission can grant on a key prefix. */
export const KeyAccess = {
  read: "read",
  write: "write",
  readwrite: "readwrite",
} as const;
/** The kind of access that a permission grants on a key prefix. */
export type KeyAccess = (typeof KeyAccess)[keyof typeof KeyAccess];

/** Permission for all keys with a prefix. */
export interface KeyPermission {
  /** Prefix of the keys, for instance `/service/`; empty for all keys. */
  prefix: string;
  /** `read`, `write` or `readwrite`. */
  access: KeyAccess;
}

/** Settings for etcd's role-based access control. */
export interface AccessControlOptions {
  /**
   * Whether etcd enforces access control. Defaults to false: every client certificate has full
   * access.
   */
  enabled?: boolean | undefined;
  /**
   * Permissions by the name that was given to `issueClientCertificate`. A certificate without
   * permissions has no access.
   */
  users?: Record<string, KeyPermission[]> | undefined;
}

export const etcdUserNamePattern = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$/;

/** The access control settings as the agents read them, with defaults applied. */
export interface AccessControlConfig {
  enabled: boolean;
  /** All users' permissions, sorted by name and prefix. Logins depend on `revokedKeys`. */
  users: { name: string; permissions: KeyPermission[]; revokedKeys?: number }[];
  /** With the JSON gateway, the SSM parameters from each of which every user gets a login. */
  passwordKeys?: string[];
}

/**
 * Applies defaults and sorts users and permissions, so that their order in the config does not
 * matter.
 */
export function resolveAccessControl(options: AccessControlOptions = {}): AccessControlConfig {
  const order = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
  return {
    enabled: options.enabled ?? false,
    users: Object.entries(options.users ?? {})
      .map(([name, permissions]) => ({
        name,
        permissions: permissions
          .map(({ prefix, access }) => ({ prefix, access }))
          .sort((a, b) => order(a.prefix, b.prefix)),
      }))
      .sort((a, b) => order(a.name, b.name)),
  };
}

/** The role and user that etcd requires before access control can be enabled. */
export const etcdRootUser = "root";

/** Common name of the operators' client certificate. */
export const operatorUserName = "operator";

/** The common name, and so the etcd user, of a member's agent. */
export function getAgentUserName(member: string): string {
  return `agent-${member}`;
}

/**
 * etcd users with full access. The list includes the agents of all possible members: a new member
 * needs its permissions at once, even in data restored from an old backup.
 */
export const etcdAdminUsers: readonly string[] = [
  etcdRootUser,
  operatorUserName,
  ...allMemberNames.map(getAgentUserName),
];

/** Explains why a name cannot be used for a client certificate; undefined if it can. */
export function checkClientName(
  name: string,
): { readonly rule: string; readonly remedy: string } | undefined {
  if (!etcdUserNamePattern.test(name)) {
    return {
      rule: "a consumer's name has 1 to 63 letters, digits or ._@- and begins with a letter or a digit",
      remedy: "choose a name like patroni",
    };
  }
  return name === etcdRootUser || name === operatorUserName || /^agent-m\d+$/.test(name)
    ? {
        rule: "a certificate with this name has full access even when access control is on",
        remedy: "choose another name",
      }
    : undefined;
}

export function validateAccessControl({ users }: AccessControlConfig): SettingProblem[] {
  return users.flatMap(({ name, permissions }): SettingProblem[] => {
    const path = `accessControl.users[${JSON.stringify(name)}]`;
    const problem = checkClientName(name);
    const prefixes = permissions.map(({ prefix }) => prefix);
    const long = prefixes.find((prefix) => prefix.length > 256);
    return [
      ...(problem === undefined ? [] : [{ path, value: name, ...problem }]),
      ...(new Set(prefixes).size === prefixes.length
        ? []
        : [
            {
              path,
              value: prefixes,
              rule: "every prefix may be listed only once",
              remedy: "list it once, with readwrite if you mean both",
            },
          ]),
      ...(long === undefined
        ? []
        : [
            {
              path,
              value: long,
              rule: "a prefix has at most 256 characters",
              remedy: "shorten it",
            },
          ]),
    ];
  });
}
