/** Decides what to say to `pulumi up --replace` of a key, or of a CA's certificate. */

import type { SettingProblem } from "../../contract/util/problems.ts";

const runbook = "docs/runbooks/certificates.md";
const rotateCa = `rotate the authority with certificateAuthorities (${runbook}#rotate-a-certificate-authority)`;
const rotateRoots = `rotate the roots with rootAuthorities (${runbook}#rotate-the-roots)`;
const revoke = `raise the client's number in revokedClientKeys (${runbook}#revoke-a-clients-key)`;
const replaceSshKeys = "raise sshKeyGeneration (docs/operators.md#replace-the-ssh-keys)";
const staysValid = "the old key stays valid";

const verdictsByRole = {
  root: [true, "members and clients would reject each other", rotateRoots],
  authority: [true, `clients could be cut off, while ${staysValid}`, rotateCa],
  passwords: [true, "every client of the gateway would be cut off", revoke],
  ssh: [true, "Pulumi could be locked out of the machines", replaceSshKeys],
  // A bastion that was destroyed with its key must be able to come back.
  bastion: [false, "a bastion that is not replaced too keeps the old one", replaceSshKeys],
  client: [false, staysValid, revoke],
  server: [false, staysValid, rotateCa],
  // The provider also replaces a CA's certificate when it has expired, which must pass.
  caCertificate: [
    false,
    "its key stays the same, and the old certificate is accepted even once this authority is rotated out",
    rotateRoots,
  ],
  droppedCaCertificate: [
    true,
    "members revoke this authority by its certificate, and would accept its clients again",
    `${rotateRoots}. If it has expired, after ten years, run once with --skip-preview`,
  ],
  rootCertificate: [false, "its key stays the same, and members restart", rotateRoots],
} as const;

export type KeyRole = keyof typeof verdictsByRole;

export function judgeKeyReplacement(
  name: string,
  role: KeyRole,
): SettingProblem & { readonly isRefused: boolean } {
  const [isRefused, harm, instead] = verdictsByRole[role];
  return {
    isRefused,
    path: name,
    rule: `this run would replace it, but ${harm}`,
    remedy: `leave out --replace, and ${instead}. If a partial run has deleted it, finish that run's change first`,
  };
}
