/** The next expiry of a certificate that the stack has issued. Pure. */

import { X509Certificate } from "node:crypto";

/** A certificate by its name in the stack, and its end in milliseconds since 1970. */
export interface Expiry {
  readonly name: string;
  readonly endsAt: number;
}

/** The first to expire, of certificates in PEM by their names. */
export function nextExpiry(
  certificates: Readonly<Record<string, string>> = {},
): Expiry | undefined {
  const ends = Object.entries(certificates).map(([name, pem]) => ({
    name,
    endsAt: Date.parse(new X509Certificate(pem).validTo),
  }));
  return ends.sort((a, b) => a.endsAt - b.endsAt)[0];
}

/** Whole days that are left; negative after the end. */
export const daysLeft = ({ endsAt }: Expiry, now: number): number =>
  Math.floor((endsAt - now) / 86_400_000);

/** One line for the status. */
export function expiryInWords(expiry: Expiry, now: number): string {
  const day = new Date(expiry.endsAt).toISOString().slice(0, 10);
  return expiry.endsAt < now
    ? `the certificate ${expiry.name} EXPIRED on ${day}`
    : `next certificate to expire: ${expiry.name}, on ${day} (in ${daysLeft(expiry, now)} days)`;
}
