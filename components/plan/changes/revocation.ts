/**
 * Decides which client certificates are revoked. etcd revokes serial numbers, and a renewal keeps
 * the key, so revoking a key takes every unexpired certificate that was issued for it.
 */

import type { z } from "zod";

import type { SettingProblem } from "../../contract/util/problems.ts";
import type { clientLedgerSchema } from "../../contract/stored/runRecords.ts";

export type ClientLedger = z.output<typeof clientLedgerSchema>;
export type LedgerCertificate = ClientLedger["certificates"][number];
export type LedgerAuthority = NonNullable<ClientLedger["authorities"]>[number];

/** An agent writes a revocation list of at most 64 KiB, which also holds the dropped CAs. */
const maxRevokedCertificates = 1200;

/** Expired certificates are kept this long, in case the clock of Pulumi's machine is ahead. */
const expiryGraceMs = 30 * 86_400_000;

/** How many of a client's keys are revoked. A client may be called `constructor`. */
export function countRevokedKeys(revokedKeys: ClientLedger["revokedKeys"], client: string): number {
  return Object.hasOwn(revokedKeys, client) ? (revokedKeys[client] ?? 0) : 0;
}

/** Drops duplicates and long-expired certificates that are not needed, and keeps the order of the rest. */
export function pruneCertificates(
  certificates: readonly LedgerCertificate[],
  now: number,
  isNeeded: (certificate: LedgerCertificate) => boolean = () => false,
): LedgerCertificate[] {
  return [...new Map(certificates.map((each) => [each.pem, each])).values()].filter(
    (each) => Date.parse(each.endsAt) + expiryGraceMs > now || isNeeded(each),
  );
}

export function listRevokedCertificates(
  { certificates }: ClientLedger,
  revokedKeys: ClientLedger["revokedKeys"],
): string[] {
  return certificates
    .filter(({ client, key }) => key <= countRevokedKeys(revokedKeys, client))
    .map(({ pem }) => pem);
}

/**
 * Taking a rotation back deletes its CAs, but their root still vouches for them. The next attempt
 * creates other CAs with the same number, so the mark has to stay.
 */
export function markTakenBackAuthorities(
  { authorities = [] }: Pick<ClientLedger, "authorities">,
  trusted: readonly number[],
): LedgerAuthority[] {
  return authorities.map((each) =>
    each.ca > Math.max(...trusted) ? { ...each, isTakenBack: true } : each,
  );
}

/** Refuses to undo a revocation, and a revocation that would reject nothing. */
export function checkRevocations(
  before: ClientLedger,
  revokedKeys: ClientLedger["revokedKeys"],
): SettingProblem[] {
  const known = new Set(before.certificates.map(({ client }) => client));
  const clients = new Set([...Object.keys(before.revokedKeys), ...Object.keys(revokedKeys)]);
  const problems = [...clients].flatMap((client): SettingProblem[] => {
    const [from, to] = [
      countRevokedKeys(before.revokedKeys, client),
      countRevokedKeys(revokedKeys, client),
    ];
    const setting = { path: `revokedClientKeys[${JSON.stringify(client)}]`, value: to };
    if (known.has(client) && to < from) {
      const rule = `it was ${from}, and a revocation cannot be undone`;
      return [{ ...setting, rule, remedy: `set it to ${from}` }];
    }
    if (known.has(client) || to <= from) return [];
    return [
      {
        ...setting,
        rule: "no certificate of this client is on record, so nothing would be revoked",
        remedy:
          "check the name, and leave it out in a new cluster. If an earlier run has applied it, keep it and run `etcd-cluster state repair`. Otherwise, just after an upgrade of this package, run `pulumi up` once without it, which records the certificates",
      },
    ];
  });
  const count = listRevokedCertificates(before, revokedKeys).length;
  const tooMany = {
    path: "revokedClientKeys",
    rule: `it revokes ${count} certificates, and members take at most ${maxRevokedCertificates}`,
    remedy: "replace all keys with rootAuthorities instead",
  };
  return count > maxRevokedCertificates ? [...problems, tooMany] : problems;
}

/**
 * Refuses to give one client's key to another. The key of `a` under CA 2 has the same resource name
 * as that of `a@2` under CA 1, and renaming either would replace a key that is in use.
 */
export function checkKeyOwners(keyOwners: ClientLedger["keyOwners"]): SettingProblem[] {
  const owners = new Map(keyOwners);
  return keyOwners
    .filter(([resource, client]) => owners.get(resource) !== client)
    .slice(0, 1)
    .map(([resource, client]) => ({
      path: "the clients",
      value: [client, owners.get(resource)],
      rule: `both would use the key ${resource}`,
      remedy: "undo this change, rename one of them in a `pulumi up` of its own, then continue",
    }));
}
