/** Named operators, and the document that tells a machine who may log in. */

import { z } from "zod";

import type { OperatorOptions } from "./operatorOptions.ts";

/** With the prefix, a name fits the 32 characters of a Unix login. */
export const operatorNamePattern = /^[a-z][a-z0-9._-]{0,28}$/;

/** Keeps operators apart from the image's accounts, such as `root` and Pulumi's `admin`. */
const operatorLoginPrefix = "op-";

/** The Unix account of an operator, on the members and on the cluster's bastion. */
export function formatOperatorLogin(name: string): string {
  return `${operatorLoginPrefix}${name}`;
}

/** The operator whose Unix account this is; undefined for any other account. */
export function parseOperatorLogin(login: string | undefined): string | undefined {
  return login?.startsWith(operatorLoginPrefix) === true
    ? login.slice(operatorLoginPrefix.length)
    : undefined;
}

/** The exit code of a command that a viewer may not run: EX_NOPERM of sysexits.h. */
export const viewerRefusalExitCode = 77;

/**
 * The keys that a member's sshd uses. They are not part of the desired state, because a machine
 * may boot from an older desired state, which would let a removed operator in again. Unknown
 * fields are ignored, so that an older agent still removes people.
 */
export const memberLoginsSchema = z.object({
  /** The public host key; the private one is in Parameter Store. */
  hostKey: z.string(),
  /** The public key with which Pulumi logs in. */
  pulumiKey: z.string(),
  /** By Unix account. */
  operators: z.record(z.string(), z.object({ sshPublicKey: z.string(), role: z.string() })),
});

export type MemberLogins = z.infer<typeof memberLoginsSchema>;

/** Keys the operators by their Unix accounts. */
export function listOperatorAccounts(
  operators: Readonly<Record<string, OperatorOptions>>,
): MemberLogins["operators"] {
  return Object.fromEntries(
    Object.entries(operators).map(([name, { sshPublicKey, role }]) => [
      formatOperatorLogin(name),
      { sshPublicKey, role },
    ]),
  );
}

/** The suffix of an SSH key's resource name. Another name makes Pulumi generate another key. */
export function formatSshKeySuffix(generation: number): string {
  return generation === 1 ? "" : `-${generation}`;
}
