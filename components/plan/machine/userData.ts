/**
 * A machine's user data: a MIME document of a cloud-config and one script. It holds no secret and
 * no version.
 */

import { renderBootScriptConfig } from "./bootScript.ts";

/** EC2's limit on user data, before base64 encoding. */
export const maxUserDataBytes = 16_384;

/**
 * Keeps sshd masked until the boot script has installed the host key that Pulumi generated, and
 * written sshd's settings. bootcmd runs at every boot, before sshd. cloud-init always generates a
 * key of its own, which is overwritten before it is used.
 */
const cloudInitConfig = `#cloud-config
bootcmd:
  - test -e /etc/ssh/sshd_config.d/10-etcd-cluster.conf || systemctl mask --runtime --now ssh.service ssh.socket sshd-keygen.service
ssh_deletekeys: true
ssh_genkeytypes: [ed25519]
disable_root: true
ssh_pwauth: false
`;

/**
 * Replaces a script's @NAME@ placeholders. Throws unless placeholders and values match one to one,
 * and all values are plain words.
 */
export function fillScriptPlaceholders(
  template: string,
  values: Readonly<Record<string, string>>,
): string {
  for (const [name, value] of Object.entries(values)) {
    if (!/^[A-Za-z0-9][A-Za-z0-9._/-]*$/.test(value)) {
      throw new Error(`${JSON.stringify(value)} cannot replace @${name}@ in a script`);
    }
    if (!template.includes(`@${name}@`)) {
      throw new Error(`the script has no placeholder @${name}@`);
    }
  }
  return template.replace(/@([A-Z][A-Z0-9_]*)@/g, (placeholder, name: string) => {
    const value = Object.hasOwn(values, name) ? values[name] : undefined;
    if (value === undefined) {
      throw new Error(`the placeholder ${placeholder} has no value`);
    }
    return value;
  });
}

/** `bootScript` is the user's own script, from `machines.bootScript`. */
export function renderUserData(
  template: string,
  values: Readonly<Record<string, string>>,
  bootScript = "",
): string {
  const config = cloudInitConfig + (bootScript === "" ? "" : renderBootScriptConfig(bootScript));
  const boundary = "==etcd-cluster-boot==";
  const part = (type: string, name: string, body: string): string =>
    [
      `--${boundary}`,
      `Content-Type: ${type}; charset="us-ascii"`,
      "MIME-Version: 1.0",
      "Content-Transfer-Encoding: 7bit",
      `Content-Disposition: attachment; filename="${name}"`,
      "",
      body,
    ].join("\n");
  const text = [
    `Content-Type: multipart/mixed; boundary="${boundary}"`,
    "MIME-Version: 1.0",
    "",
    part("text/cloud-config", "machine.yaml", config),
    // The script runs at every boot, because the machine may reboot before the first run has
    // finished.
    part("text/x-shellscript-per-boot", "boot.sh", fillScriptPlaceholders(template, values)),
    `--${boundary}--`,
    "",
  ].join("\n");
  if (!/^[\x09\x0a\x20-\x7e]*$/.test(text)) {
    throw new Error("user data must be plain ASCII: cloud-init reads it as 7bit");
  }
  if (text.length > maxUserDataBytes) {
    throw new Error(`user data has ${text.length} bytes; EC2 accepts ${maxUserDataBytes}`);
  }
  return text;
}
