/** Recognizes SSH keys that were saved in another format than a line of OpenSSH. */

import type { SettingProblem } from "../../contract/util/problems.ts";
import { isMisreadUtf16 } from "./schemas.ts";

/** How each format begins, its name, and the command that converts it. */
const publicKeyFormats = [
  ["---- BEGIN SSH2 PUBLIC KEY", "RFC 4716, as PuTTY saves it", "ssh-keygen -i -f FILE"],
  ["-----BEGIN PUBLIC KEY", "PEM", "ssh-keygen -i -m PKCS8 -f FILE"],
  ["-----BEGIN RSA PUBLIC KEY", "PEM", "ssh-keygen -i -m PEM -f FILE"],
] as const;

/** Whether text is a `.ppk` file, which holds a private key. */
export function isPuttyPrivateKey(key: string): boolean {
  return key.startsWith("PuTTY-User-Key-File");
}

/** Names the format of what was given as a public key; undefined if it may be OpenSSH's. */
export function checkPublicKeyFormat(
  key: string,
): Pick<SettingProblem, "rule" | "remedy"> | undefined {
  if (isMisreadUtf16(key)) {
    return { rule: "its file is in UTF-16", remedy: "save the file as UTF-8" };
  }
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
