/** Validates the names and public keys of `operators`. */

import { operatorNamePattern } from "../../contract/access/operators.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import type { ResolvedClusterOptions } from "./options.ts";
import { formatPathSegment } from "./parse.ts";
import { checkNumberRange } from "./range.ts";
import { checkPublicKeyFormat } from "./sshKeyFormats.ts";

/** For each key type that sshd accepts, the number of fields in a key, and its last field's size. */
const sshKeyLayouts = new Map<string, { fields: number; lastBytes?: number }>([
  ["ssh-ed25519", { fields: 2, lastBytes: 32 }],
  ["ecdsa-sha2-nistp256", { fields: 3, lastBytes: 65 }],
  ["ecdsa-sha2-nistp384", { fields: 3, lastBytes: 97 }],
  ["ecdsa-sha2-nistp521", { fields: 3, lastBytes: 133 }],
  ["ssh-rsa", { fields: 3 }],
  ["sk-ssh-ed25519@openssh.com", { fields: 3 }],
  ["sk-ecdsa-sha2-nistp256@openssh.com", { fields: 4 }],
]);

/** Splits a key into its length-prefixed fields (RFC 4251); none if it is cut short. */
function splitSshKeyFields(key: Buffer): Buffer[] {
  const fields: Buffer[] = [];
  let at = 0;
  while (at + 4 <= key.length) {
    const end = at + 4 + key.readUInt32BE(at);
    fields.push(key.subarray(at + 4, end));
    at = end;
  }
  return at === key.length ? fields : [];
}

/** Returns the rule that a public key breaks, if any. */
function checkSshPublicKey(key: string): string | undefined {
  if (key.includes("PRIVATE KEY")) return "this is a private key, which only its owner may have";
  if (key.includes("\n")) return "it has several lines, and an operator has one key on one line";
  const [type = "", encoded = "", ...rest] = key.split(/\s+/);
  if (rest.length > 0) return "it has several keys, and an operator has one";
  const layout = sshKeyLayouts.get(type);
  if (layout === undefined) {
    return `a public key begins with one of ${[...sshKeyLayouts.keys()].join(", ")}`;
  }
  const decoded = Buffer.from(encoded, "base64");
  const fields = splitSshKeyFields(decoded);
  const lastBytes = fields.at(-1)?.length ?? 0;
  if (
    decoded.toString("base64") !== encoded ||
    fields.length !== layout.fields ||
    fields[0]?.toString() !== type ||
    lastBytes !== (layout.lastBytes ?? lastBytes)
  ) {
    return `this is not a whole ${type} key`;
  }
  // The modulus has a leading zero byte.
  return type === "ssh-rsa" && (lastBytes <= 2048 / 8 || lastBytes > 8192 / 8 + 1)
    ? "an RSA key must have 2048 to 8192 bits"
    : undefined;
}

export function validateOperators({ operators }: ResolvedClusterOptions): SettingProblem[] {
  const found: SettingProblem[] = [];
  const namesByKey = new Map<string, string>();
  for (const [name, { sshPublicKey, generation = 1 }] of Object.entries(operators)) {
    const path = `operators${formatPathSegment(name)}`;
    if (!operatorNamePattern.test(name)) {
      found.push({
        path,
        rule: "the name becomes a Unix login: up to 29 lower-case letters, digits, dots, hyphens and underscores, beginning with a letter",
        remedy: "choose a name like alice or a.smith",
        command: "rm",
      });
    }
    found.push(...checkNumberRange(`${path}.generation`, generation, [1, 9999]));
    const owner = namesByKey.get(sshPublicKey);
    const rule =
      checkSshPublicKey(sshPublicKey) ??
      (owner && `${owner} has the same key, so removing one of them would lock nobody out`);
    if (rule !== undefined) {
      // The value is left out, because it may be a private key.
      const remedy = "give the line in the person's own public key file, such as id_ed25519.pub";
      found.push({
        path: `${path}.sshPublicKey`,
        rule,
        remedy,
        ...checkPublicKeyFormat(sshPublicKey),
      });
    }
    namesByKey.set(sshPublicKey, name);
  }
  return found;
}
