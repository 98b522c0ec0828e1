/** The cloud-config that runs the setting `machines.bootScript` once on a new machine. */

import {
  bootScriptResultPath,
  bootScriptTimeoutMinutes,
} from "../../contract/stored/bootScript.ts";

/** The most that fits into the user data, in Base64, beside the cluster's own script. */
export const maxBootScriptBytes = 4096;

const scriptPath = "/var/lib/boot-script/script";
const runnerPath = "/var/lib/boot-script/run";

const runner = `#!/bin/sh
export HOME=/root DEBIAN_FRONTEND=noninteractive
echo running > ${bootScriptResultPath}
timeout --kill-after=10 ${bootScriptTimeoutMinutes}m ${scriptPath}
echo $? > ${bootScriptResultPath}
`;

const systemdRunCommand = [
  "systemd-run",
  "--no-block",
  "--unit=boot-script",
  // Daemons that the script has started outlive it.
  "--remain-after-exit",
  // When processor time or memory is short, the script gives way to etcd.
  "--property=CPUWeight=10",
  "--property=OOMScoreAdjust=500",
  runnerPath,
];

/**
 * Renders the cloud-config keys for a boot script. cloud-init runs `runcmd` after the cluster's own
 * per-boot script, and does not wait for the unit, so the script cannot delay etcd or sshd. Base64
 * keeps any text from ending the MIME part or breaking its 7-bit encoding.
 */
export function renderBootScriptConfig(script: string): string {
  const content = Buffer.from(`${script}\n`).toString("base64");
  const files = [
    { path: scriptPath, permissions: "0700", encoding: "b64", content },
    { path: runnerPath, permissions: "0700", content: runner },
  ];
  return `write_files: ${JSON.stringify(files)}\nruncmd: ${JSON.stringify([systemdRunCommand])}\n`;
}
