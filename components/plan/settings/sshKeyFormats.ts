/** Recognizes SSH keys that are damaged, or in a format that no login can use. */

import { createPrivateKey } from "node:crypto";

import type { SettingProblem } from "../../contract/util/problems.ts";

type KeyProblem = Pick<SettingProblem, "rule" | "remedy">;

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

export const sshKeyTypes: readonly string[] = [...sshKeyLayouts.keys()];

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

/** The fields of a public key; undefined unless it is a whole key of that type. */
export function parseSshPublicKey(type: string, encoded: string): Buffer[] | undefined {
  const layout = sshKeyLayouts.get(type);
  const decoded = Buffer.from(encoded, "base64");
  const fields = splitSshKeyFields(decoded);
  const isWhole =
    decoded.toString("base64") === encoded &&
    fields.length === layout?.fields &&
    fields[0]?.toString() === type &&
    (layout.lastBytes === undefined || fields.at(-1)?.length === layout.lastBytes);
  return isWhole ? fields : undefined;
}

/** How each format begins, its name, and the command that converts it. */
const publicKeyFormats = [
  ["---- BEGIN SSH2 PUBLIC KEY", "RFC 4716, as PuTTY saves it", "ssh-keygen -i -f FILE"],
  ["-----BEGIN PUBLIC KEY", "PEM", "ssh-keygen -i -m PKCS8 -f FILE"],
  ["-----BEGIN RSA PUBLIC KEY", "PEM", "ssh-keygen -i -m PEM -f FILE"],
] as const;

/** Whether text is a `.ppk` file, which holds a private key. */
function isPuttyPrivateKey(key: string): boolean {
  return key.startsWith("PuTTY-User-Key-File");
}

/** Names the format of what was given as a public key; undefined if it may be OpenSSH's. */
export function checkPublicKeyFormat(key: string): KeyProblem | undefined {
  if (isPuttyPrivateKey(key)) {
    const rule = "this is a private key of PuTTY, which only its owner may have";
    return { rule, remedy: "give the line that `puttygen -L FILE` prints" };
  }
  const [, format, command] = publicKeyFormats.find(([start]) => key.startsWith(start)) ?? [];
  return (
    format && {
      rule: `its format is ${format}, and OpenSSH's is expected`,
      remedy: `give the line that \`${command}\` prints`,
    }
  );
}

export const notPrivateKeyProblem: KeyProblem = {
  rule: "a login on the bastion needs the user's private key in OpenSSH's form",
  remedy: "use the whole file, as a secret",
};

/** An OpenSSH private key begins with its format, cipher, key derivation and number of keys. */
const opensshMagic = "openssh-key-v1\0";
const unencryptedOpensshStart = `${opensshMagic}\0\0\0\x04none\0\0\0\x04none\0\0\0\0\0\0\0\x01`;

const passphraseProblem: KeyProblem = {
  rule: "it has a passphrase, which Pulumi cannot ask for",
  remedy: "give a copy of the file after `ssh-keygen -p -N '' -f COPY`, as a secret",
};

const damagedKeyProblem: KeyProblem = {
  rule: "this is not a whole private key: lines are missing or joined, or line ends are written as \\n",
  remedy: "give the file unchanged, as `pulumi config set --secret NAME < FILE` does",
};

/**
 * Says why Pulumi's command provider cannot log in with a private key. Like the provider, it reads
 * the first PEM block, and allows text around it and white space within.
 */
export function checkSshPrivateKey(key: string): KeyProblem | undefined {
  if (isPuttyPrivateKey(key)) {
    const remedy = "convert this key of PuTTY with `puttygen FILE -O private-openssh -o NEW_FILE`";
    return { ...notPrivateKeyProblem, remedy };
  }
  if (!/-----BEGIN [A-Z ]*PRIVATE KEY/.test(key)) return notPrivateKeyProblem;
  const [, label, body = ""] =
    /(?:^|\n)-----BEGIN ([A-Z ]+)-----[ \t\r]*\n(.*?)\n-----END \1-----[ \t\r]*(?:\n|$)/s.exec(
      key,
    ) ?? [];
  if (label === undefined) return damagedKeyProblem;
  if (label.startsWith("ENCRYPTED") || /^Proc-Type:.*ENCRYPTED/m.test(body))
    return passphraseProblem;
  if (!label.endsWith("PRIVATE KEY")) {
    return { rule: `it begins with a block of ${label}`, remedy: "keep only the block of the key" };
  }
  const encoded = body.replaceAll(/^.*:.*|\s/gm, "");
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(encoded) || encoded.length % 4 !== 0) return damagedKeyProblem;
  const decoded = Buffer.from(encoded, "base64");
  if (label.startsWith("OPENSSH")) return checkOpensshPrivateKey(decoded);
  if (label === "PRIVATE KEY" && isWholeEd25519Pkcs8v2(decoded)) return undefined;
  try {
    const lines = encoded.match(/.{1,64}/g) ?? [];
    createPrivateKey([`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`].join("\n"));
    return undefined;
  } catch {
    return damagedKeyProblem;
  }
}

/**
 * Version 2 of PKCS#8 (RFC 5958), which 1Password exports, appends the public key. Pulumi's provider
 * reads it, and Node's crypto may not.
 */
function isWholeEd25519Pkcs8v2(key: Buffer): boolean {
  // A sequence and its length, then the version, Ed25519's object id, and 32 bytes of key.
  const start = /^30[0-7].020101300506032b657004220420.{64}/;
  return start.test(key.toString("hex")) && key[1] === key.length - 2;
}

/** Node's crypto does not read OpenSSH's own format. */
function checkOpensshPrivateKey(key: Buffer): KeyProblem | undefined {
  const text = key.toString("latin1");
  if (!text.startsWith(unencryptedOpensshStart)) {
    return text.startsWith(opensshMagic) ? passphraseProblem : damagedKeyProblem;
  }
  const [publicPart, privatePart] = splitSshKeyFields(key.subarray(unencryptedOpensshStart.length));
  if (publicPart === undefined || privatePart === undefined) return damagedKeyProblem;
  return splitSshKeyFields(publicPart)[0]?.toString().startsWith("sk-") === true
    ? {
        rule: "it needs a hardware token, which Pulumi cannot use",
        remedy: "give a key that `ssh-keygen -t ed25519 -N ''` has made",
      }
    : undefined;
}
