/** Warns of access settings that are valid, but rarely do what their author meant. */

import type { AccessControlConfig } from "../../contract/access/accessControl.ts";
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

function listAccessControlWarnings({ accessControl, compaction }: AccessRelatedSettings): string[] {
  const ofPrefixes = accessControl.users.flatMap(({ name, permissions }) =>
    permissions
      .filter(({ prefix }) => prefix.includes("*"))
      .map(({ prefix }) => {
        const start = JSON.stringify(prefix.slice(0, prefix.indexOf("*")));
        return `accessControl.users[${JSON.stringify(name)}] has the prefix ${JSON.stringify(prefix)}: a prefix is literal, so * matches only an asterisk. The prefix ${start} covers every key that begins with it`;
      }),
  );
  if (!accessControl.enabled || compaction.mode !== CompactionMode.off) return ofPrefixes;
  return [
    ...ofPrefixes,
    "compaction.mode is off, and with accessControl only etcd's role root may compact, which none of accessControl.users has: choose periodic or revision, or compact with the operator's certificate",
  ];
}
