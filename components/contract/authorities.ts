/**
 * The certificate authorities of a cluster as one value: their numbers, the signing one first. Replacing one takes three steps, and each
 * value has only one successor:
 *
 * | value | signs | trusted | |
 * | --- | --- | --- | --- |
 * | `1` | 1 | 1 | |
 * | `1+2` | 1 | 1 and 2 | trust both: clients take the bundle `caCertificate` |
 * | `2+1` | 2 | 2 and 1 | re-issue: members get certificates of 2; clients take theirs |
 * | `2` | 2 | 2 | drop the old one: certificates signed by 1 are rejected |
 */

import type { Problem } from "./problems.ts";

/** Value of a new cluster. */
export const firstAuthorities = "1";

/** A parsed value. */
export interface Authorities {
  /** Number of the authority that signs. */
  readonly signer: number;
  /** Numbers of the trusted ones, the signer first. */
  readonly trusted: readonly number[];
  /** Numbers of the dropped authorities. Their certificates are revoked until they expire. */
  readonly dropped: readonly number[];
}

const form = /^([1-9]\d?)(?:\+([1-9]\d?))?$/;

/** Parses a value; undefined if it is not valid. */
export function parseAuthorities(value: string): Authorities | undefined {
  const [, signs, second] = form.exec(value) ?? [];
  if (signs === undefined) {
    return undefined;
  }
  const signer = Number(signs);
  const trusted = second === undefined ? [signer] : [signer, Number(second)];
  if (second !== undefined && Math.abs(signer - Number(second)) !== 1) {
    return undefined;
  }
  const first = Math.min(...trusted);
  return { signer, trusted, dropped: Array.from({ length: first - 1 }, (_, index) => index + 1) };
}

/** Parses a value that was validated. */
export function authoritiesOf(value: string): Authorities {
  const authorities = parseAuthorities(value);
  if (authorities === undefined) {
    throw new Error(`certificateAuthorities ${value} was not validated`);
  }
  return authorities;
}

/** What is wrong with a value in itself. */
export function authoritiesProblem(value: string): Problem | undefined {
  return parseAuthorities(value) === undefined
    ? {
        path: "certificateAuthorities",
        value,
        rule: "it is the number of the signing authority, and during a replacement also that of the other trusted one, which is one higher or lower",
        remedy: `leave it out (${firstAuthorities}), or take the next of 1, 1+2, 2+1, 2, 2+3, …`,
      }
    : undefined;
}

/** Number of steps since the first value: 1 is 0, 1+2 is 1, 2+1 is 2, 2 is 3. */
function position({ signer, trusted }: Authorities): number {
  const other = trusted[1];
  return 3 * (signer - 1) + (other === undefined ? 0 : other > signer ? 1 : -1);
}

function valueAt(at: number): string {
  const signed = Math.floor(at / 3) + 1;
  const values = [`${signed}`, `${signed}+${signed + 1}`, `${signed + 1}+${signed}`] as const;
  return values[at % 3] ?? "";
}

/** The cause and the way out when Pulumi's state is from before a rotation. */
export const olderState =
  "Pulumi's state is older than the cluster, and no setting helps: import the newest state (`pulumi stack import`). If that is lost, so are the newer authority's keys: create another cluster, and run `etcd-cluster restore --from <this cluster's bucket>` there";

/**
 * What is wrong with a change from one valid value to another. Every step but the last can be undone, because a dropped authority is never
 * trusted again.
 */
export function authoritiesStepProblem(from: string, to: string): Problem | undefined {
  const [before, after] = [position(authoritiesOf(from)), position(authoritiesOf(to))];
  const dropped = before % 3 === 0;
  if (after === before || after === before + 1 || (after === before - 1 && !dropped)) {
    return undefined;
  }
  const next = valueAt(before + 1);
  const usual = dropped
    ? `set it to ${from}, or to ${next} to begin a replacement`
    : `set it to ${next}, or to ${valueAt(before - 1)} to go back`;
  return {
    path: "certificateAuthorities",
    value: to,
    rule:
      after < before
        ? `the cluster is at ${from}; an authority that was dropped is never trusted again, and only the last step can be undone`
        : `the cluster is at ${from}, and every step has to reach all members and clients before the next one: ${next} comes next`,
    remedy: after > before ? `${usual}. If the cluster is at ${to} already, ${olderState}` : usual,
  };
}

/** Whether a change goes back further than a rotation allows. The program refuses that, unless its state is older than the cluster. */
export function goesBackTooFar(from: string, to: string): boolean {
  const isBack = position(authoritiesOf(to)) < position(authoritiesOf(from));
  return isBack && authoritiesStepProblem(from, to) !== undefined;
}
