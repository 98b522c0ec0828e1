/** Warns of access settings that are valid, but rarely do what their author meant. */

import type { AccessControlConfig } from "../../contract/access/accessControl.ts";
import { CompactionMode } from "./choices.ts";

interface AccessRelatedSettings {
  readonly accessControl: AccessControlConfig;
  readonly bastion: { readonly hostKey?: string | undefined };
  readonly compaction: { readonly mode: CompactionMode };
}

export function listAccessWarnings(settings: AccessRelatedSettings): string[] {
  return [...listAccessControlWarnings(settings), ...listHostKeyWarnings(settings)];
}

/** An RSA host key is not refused, because an older sshd works with it. */
function listHostKeyWarnings({ bastion: { hostKey = "" } }: AccessRelatedSettings): string[] {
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
