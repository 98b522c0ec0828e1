/** Finds the stack's certificate that expires next, and those that renewals have replaced. */

import { X509Certificate } from "node:crypto";
import {
  formatUtcDay,
  parseExpiryMarkers,
} from "../../../components/contract/stored/expiryMarker.ts";

/** A certificate's name in the stack, and its expiry in epoch milliseconds. */
export interface CertificateExpiry {
  readonly name: string;
  readonly endsAt: number;
}

/** Takes PEM certificates by name, and returns the one that expires first. */
export function findNextCertificateExpiry(
  certificates: Readonly<Record<string, string>> = {},
): CertificateExpiry | undefined {
  const ends = Object.entries(certificates).map(([name, pem]) => ({
    name,
    endsAt: Date.parse(new X509Certificate(pem).validTo),
  }));
  return ends.sort((a, b) => a.endsAt - b.endsAt)[0];
}

/** Whole days until the certificate expires; negative once it has expired. */
export const countDaysUntilExpiry = ({ endsAt }: CertificateExpiry, now: number): number =>
  Math.floor((endsAt - now) / 86_400_000);

export function formatCertificateExpiry(expiry: CertificateExpiry, now: number): string {
  const day = new Date(expiry.endsAt).toISOString().slice(0, 10);
  return expiry.endsAt < now
    ? `the certificate ${expiry.name} EXPIRED on ${day}`
    : `next certificate to expire: ${expiry.name}, on ${day} (in ${countDaysUntilExpiry(expiry, now)} days)`;
}

/** A certificate that has a successor, but that members accept until it expires on `lastDay`. */
export interface ReplacedCertificate {
  readonly name: string;
  readonly lastDay: string;
  /** Whether `certificate-ending` reminds of it. */
  readonly hasReminder: boolean;
}

/** Reads the expiry markers' keys. The certificates that can raise the alarm come first. */
export function listReplacedCertificates(
  keys: readonly string[],
  now: number,
): ReplacedCertificate[] {
  return parseExpiryMarkers(keys)
    .flatMap(({ name, replacedDays, remindWithinDays }) =>
      replacedDays
        .filter((lastDay) => lastDay >= formatUtcDay(now))
        .map((lastDay) => ({ name, lastDay, hasReminder: remindWithinDays !== undefined })),
    )
    .sort(
      (a, b) => Number(b.hasReminder) - Number(a.hasReminder) || a.lastDay.localeCompare(b.lastDay),
    );
}

const maxNamedCertificates = 4;

/** One note, or none. */
export function describeReplacedCertificates(
  replaced: readonly ReplacedCertificate[],
  verbose: boolean,
): string[] {
  const named = verbose ? replaced : replaced.slice(0, maxNamedCertificates);
  const parts = [...new Set(named.map(({ lastDay }) => lastDay))].map((day) => {
    const names = named.filter(({ lastDay }) => lastDay === day).map(({ name }) => name);
    return `${names.join(", ")} until ${day}`;
  });
  const more = replaced.length - named.length;
  if (more > 0) parts.push(`${more} more with --verbose`);
  return parts.length === 0 ? [] : [`replaced certificates, still trusted: ${parts.join("; ")}`];
}
