/** Checks the members' certificates before and after a roll. */

import assert from "node:assert/strict";
import { memberNow, on } from "../../faults/harness/machine.ts";
import type { Meant } from "../harness/preview.ts";
import type { Roll, Stage } from "../harness/roll.ts";

const names = ["m1", "m2", "m3"] as const;
const pki = "/etc/etcd/pki";

/** A member's etcd process and certificates. */
interface Shown {
  /** Identifies etcd's process; a change means that it restarted. */
  readonly process: string;
  /** Serial number and issuer of each certificate of the member. */
  readonly certificates: Readonly<Record<string, string>>;
  /** Fingerprints of the public keys. */
  readonly keys: Readonly<Record<string, string>>;
}

/** Reads them from one member. */
export async function shownBy(stage: Stage, name: string): Promise<Shown> {
  const member = await memberNow(stage.stack.cluster, name);
  const ask = async (...argv: string[]): Promise<string> => (await on(member, argv)).stdout.trim();
  const certificates: Record<string, string> = {};
  const keys: Record<string, string> = {};
  for (const what of ["server", "peer", "agent"]) {
    const file = ["openssl", "x509", "-noout", "-in", `${pki}/${what}.crt`];
    certificates[what] = await ask(...file, "-serial", "-issuer");
    keys[what] = await ask(...file, "-pubkey");
  }
  const process = await ask("systemctl", "show", "--property=MainPID,NRestarts", "etcd.service");
  return { process, certificates, keys };
}

/** Reads them from every member. */
async function allShown(stage: Stage): Promise<Map<string, Shown>> {
  const all = new Map<string, Shown>();
  for (const name of names) all.set(name, await shownBy(stage, name));
  return all;
}

/** Checks that no etcd restarted, and that certificates and keys changed as `expected`. */
export function compare(
  before: ReadonlyMap<string, Shown>,
  after: ReadonlyMap<string, Shown>,
  expected: { readonly certificates: "new" | "same"; readonly keys: "new" | "same" },
): void {
  for (const [name, was] of before) {
    const is = after.get(name);
    assert.ok(is, name);
    assert.equal(is.process, was.process, `${name}: etcd was started again`);
    for (const field of ["certificates", "keys"] as const) {
      for (const [what, value] of Object.entries(was[field])) {
        const change: string = is[field][what] === value ? "same" : "new";
        assert.equal(change, expected[field], `${name}: ${field} of ${what}`);
      }
    }
  }
}

/** A roll of certificates, which looks at the members before and after. */
export function certificateRoll(
  definition: Omit<Roll, "check"> & {
    readonly expected: Parameters<typeof compare>[2];
    readonly look?: (stage: Stage, after: ReadonlyMap<string, Shown>) => Promise<void>;
  },
): Roll {
  const { expected, look, ...rest } = definition;
  let before: ReadonlyMap<string, Shown> | undefined;
  return {
    ...rest,
    prepare: async (stage) => {
      before = await allShown(stage);
      await rest.prepare?.(stage);
    },
    check: async (stage) => {
      assert.ok(before !== undefined);
      const after = await allShown(stage);
      compare(before, after, expected);
      await look?.(stage, after);
    },
  };
}

const issued = "(m\\d-(server|peer|agent)|operator)";

/**
 * Changes to the members' and the operator's leaf resources of one type. The authority's suffix is
 * a regular expression.
 */
export function ofLeaves(op: Meant["op"], type: string, suffix: string): Meant {
  const resource = new RegExp(`^tls:index/${type} etcd-tls-${issued}${suffix}$`);
  return { op, resource, count: 10 };
}

/** The key of this object has the day on which the operator's certificate expires. */
export const expiryMarkerChange: Meant = {
  op: "replace",
  resource: /^aws:s3\/\S+ etcd-backup-expiry-operator$/,
  count: 1,
};
