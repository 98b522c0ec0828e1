/** Warns of access settings that are valid, but rarely do what their author meant. */

import {
  KeyAccess,
  type AccessControlConfig,
  type KeyPermission,
} from "../../contract/access/accessControl.ts";
import { CompactionMode } from "./choices.ts";

interface AccessRelatedSettings {
  readonly accessControl: AccessControlConfig;
  readonly bastion: { readonly hostKey?: string | undefined };
  readonly clientCertificates: Readonly<Record<string, unknown>>;
  readonly compaction: { readonly mode: CompactionMode };
}

export function listAccessWarnings(settings: AccessRelatedSettings): string[] {
  return [
    ...listUnenforcedUserWarnings(settings),
    ...listAccessControlWarnings(settings),
    ...listHostKeyWarnings(settings),
  ];
}

/** This is not refused, because it is the first step of turning access control on. */
function listUnenforcedUserWarnings({ accessControl }: AccessRelatedSettings): string[] {
  if (accessControl.enabled || accessControl.users.length === 0) return [];
  return [
    "accessControl.users has no effect while accessControl.enabled is not true, so every client certificate has full access: enable it once every client has its permissions",
  ];
}

/**
 * A name that is left over on both sides suggests a typo. One side alone does not: a user's
 * certificate may be issued later, and a client may be locked out on purpose.
 *
 * @param issued the clients that have a certificate by now, also from `issueClientCertificate`
 */
export function listMismatchedNameWarnings(
  settings: Pick<AccessRelatedSettings, "accessControl" | "clientCertificates">,
  issued: readonly string[],
): string[] {
  const users = settings.accessControl.users.map(({ name }) => name);
  const certificates = Object.keys(settings.clientCertificates);
  const quoteMissing = (names: string[], others: string[]): string =>
    names.flatMap((name) => (others.includes(name) ? [] : [JSON.stringify(name)])).join(", ");
  const withoutUser = quoteMissing(certificates, users);
  const withoutCertificate = quoteMissing(users, [...certificates, ...issued]);
  if (withoutUser === "" || withoutCertificate === "") return [];
  return [
    `only clientCertificates has ${withoutUser}, and only accessControl.users has ${withoutCertificate}: access control denies every request of a certificate without a user of the same name. Check the spelling, or add the user`,
  ];
}

/** An RSA host key is not refused, because an older sshd works with it. */
export function listHostKeyWarnings({
  bastion: { hostKey = "" },
}: AccessRelatedSettings): string[] {
  if (!hostKey.startsWith("ssh-rsa ")) return [];
  return [
    "bastion.hostKey is an RSA key, for which Pulumi offers only the algorithm ssh-rsa, and OpenSSH 8.8 and newer reject that by default: copy type and key from the bastion's /etc/ssh/ssh_host_ed25519_key.pub",
  ];
}

/** White space at either end, and anywhere what looks like nothing, or like an ordinary space. */
const hiddenCharacterPattern = /^ | $|[^\S ]|[\p{Cc}\p{Default_Ignorable_Code_Point}]/gu;

/** Quotes like JSON, and also escapes the characters that a terminal would not show. */
function quotePrefix(prefix: string): string {
  return JSON.stringify(prefix).replaceAll(hiddenCharacterPattern, (character) =>
    character
      .split("")
      .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
      .join(""),
  );
}

function formatCodePoint(character: string): string {
  return `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}`;
}

/** Explains the characters that were probably not meant as part of the keys. */
function explainLiteralCharacters(prefix: string): string[] {
  const hidden = [...new Set(prefix.match(hiddenCharacterPattern))].map(formatCodePoint);
  return [
    prefix.includes("*") &&
      `* matches only an asterisk. The prefix ${quotePrefix(prefix.slice(0, prefix.indexOf("*")))} covers every key that begins with it`,
    hidden.length > 0 &&
      `it covers only keys that have the same white space or invisible characters (${hidden.join(", ")}). Remove them, unless the keys have them`,
    /^(["']).*\1$/s.test(prefix) &&
      "it covers only keys that begin with a quotation mark. Remove the marks, unless the keys have them",
  ]
    .filter((meaning) => meaning !== false)
    .map((meaning) => `a prefix is literal, so ${meaning}`);
}

function listRights(permissions: readonly KeyPermission[]): KeyAccess[] {
  return [KeyAccess.read, KeyAccess.write].filter((right) =>
    permissions.some(({ access }) => access === right || access === KeyAccess.readwrite),
  );
}

/** Explains a permission to which the user's wider ones, taken together, leave nothing to add. */
function explainCoveredPermission(own: KeyPermission, all: readonly KeyPermission[]): string[] {
  const wider = all.filter(({ prefix }) => prefix !== own.prefix && own.prefix.startsWith(prefix));
  const rights = listRights(wider);
  if (listRights([own]).some((right) => !rights.includes(right))) return [];
  const sources = wider.map(({ prefix }) =>
    prefix === "" ? '"" (all keys)' : quotePrefix(prefix),
  );
  return [
    `it has no effect, because permissions only add up, and this user may already ${rights.join(" and ")} those keys, through ${sources.join(" and ")}. Remove it, or, to restrict those keys, list only prefixes that do not cover them`,
  ];
}

function listAccessControlWarnings({ accessControl, compaction }: AccessRelatedSettings): string[] {
  const ofPrefixes = accessControl.users.flatMap(({ name, permissions }) =>
    permissions.flatMap((each) =>
      [
        ...explainLiteralCharacters(each.prefix),
        ...explainCoveredPermission(each, permissions),
      ].map(
        (meaning) =>
          `accessControl.users[${JSON.stringify(name)}] has the prefix ${quotePrefix(each.prefix)}: ${meaning}`,
      ),
    ),
  );
  if (!accessControl.enabled || compaction.mode !== CompactionMode.off) return ofPrefixes;
  return [
    ...ofPrefixes,
    "compaction.mode is off, and with accessControl only etcd's role root may compact, which none of accessControl.users has: choose periodic or revision, or compact with the operator's certificate",
  ];
}
