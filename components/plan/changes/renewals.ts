/** Finds the certificates that a renewal has replaced, and that clients may still be using. */

import { X509Certificate } from "node:crypto";

import { formatUtcDay } from "../../contract/stored/expiryMarker.ts";
import { pruneCertificates, type LedgerCertificate } from "./revocation.ts";

/** A certificate that the program has now. */
export interface CurrentCertificate extends LedgerCertificate {
  readonly validityDays: number;
}

/** The program's clients, the operator included, each with its `parameterName`. */
export type ClientParameters = ReadonlyMap<string, string | undefined>;

function wasValidAtIssueOf(current: CurrentCertificate, { endsAt }: LedgerCertificate): boolean {
  return Date.parse(endsAt) > Date.parse(current.endsAt) - current.validityDays * 86_400_000;
}

/** Undefined for the placeholders of a unit test's mocks. */
export function parseCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined;
  }
}

/** A client's certificate for the JSON gateway has none. */
export function hasCommonName(pem: string): boolean {
  return /^CN=/m.test(parseCertificate(pem)?.subject ?? "");
}

/** The earlier certificates of the same holder whose key and CA are not revoked, oldest first. */
function listPredecessors(
  current: LedgerCertificate,
  recorded: readonly LedgerCertificate[],
  trustedCaPems: readonly string[],
): LedgerCertificate[] {
  return recorded.filter(({ client, key, pem }) => {
    if (client !== current.client || key !== current.key || pem === current.pem) return false;
    const earlier = parseCertificate(pem);
    // A client's certificate for the gateway has another subject, and is renewed on its own.
    if (!earlier || earlier.subject !== parseCertificate(current.pem)?.subject) return false;
    return trustedCaPems.map(parseCertificate).some((ca) => ca && earlier.verify(ca.publicKey));
  });
}

/**
 * The last days of the certificates that `current` has replaced. It takes no clock, so that an
 * expiry alone gives `pulumi up` nothing to change.
 */
export function listReplacedDays(
  current: CurrentCertificate,
  recorded: readonly LedgerCertificate[],
  trustedCaPems: readonly string[],
): string[] {
  return listPredecessors(current, recorded, trustedCaPems)
    .filter((each) => wasValidAtIssueOf(current, each))
    .map(({ endsAt }) => formatUtcDay(endsAt));
}

/** Adds a run's certificates, and drops the long-expired ones that `listReplacedDays` skips. */
export function updateLedgerCertificates(
  recorded: readonly LedgerCertificate[],
  current: readonly CurrentCertificate[],
  now: number,
): LedgerCertificate[] {
  const added = current.map(({ client, key, endsAt, pem }) => ({ client, key, endsAt, pem }));
  return pruneCertificates([...recorded, ...added], now, (old) =>
    current.some((each) => each.client === old.client && wasValidAtIssueOf(each, old)),
  );
}

/**
 * Someone has to deliver every certificate that has no parameter. That includes the operator's,
 * which an application may use as the output `clientCertificate`.
 */
export function needsReminder(client: string, clients: ClientParameters): boolean {
  return clients.get(client) === undefined;
}

export interface RenewalFacts {
  readonly current: readonly LedgerCertificate[];
  /** The ledger's certificates before this run. */
  readonly recorded: readonly LedgerCertificate[];
  readonly trustedCaPems: readonly string[];
  readonly clients: ClientParameters;
}

/** The message of a run that renews clients' certificates; undefined if it renews none. */
export function describeRenewals(facts: RenewalFacts, now: number): string | undefined {
  const { current, recorded, trustedCaPems, clients } = facts;
  const lines = current.flatMap((each) => {
    if (recorded.some(({ pem }) => pem === each.pem)) return [];
    const replaced = listPredecessors(each, recorded, trustedCaPems).at(-1);
    if (replaced === undefined) return [];
    const isForGateway = !hasCommonName(each.pem);
    const [parameter, day] = [clients.get(each.client), formatUtcDay(replaced.endsAt)];
    const task =
      parameter === undefined
        ? "deliver it"
        : `the client must read ${parameter}${isForGateway ? ".gateway" : ""} again`;
    const deadline =
      Date.parse(replaced.endsAt) > now
        ? `before ${day}, when the old one expires`
        : `now: the old one expired on ${day}`;
    return `  ${each.client}${isForGateway ? " (gateway)" : ""}: ${task} ${deadline}`;
  });
  return lines.length === 0
    ? undefined
    : ["This run renews the certificates of these clients:", ...lines.sort()].join("\n");
}
