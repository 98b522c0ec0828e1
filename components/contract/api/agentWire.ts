/**
 * What the CLI sends to a member over SSH. A command works with the agents of the previous and the
 * next minor release, and an agent compares a viewer's command word for word. So a form may change
 * only after a release whose agent accepts both the old and the new one.
 */

import { z } from "zod";

import { agentBinaryPath } from "../names/machinePaths.ts";

/**
 * Builds a remote command that runs `argv` exactly as given, with no shell interpretation. ssh
 * passes a single string, so the arguments travel in base64, and python (part of every cloud image)
 * decodes and executes them.
 */
export function encodeRemoteCommand(
  argv: readonly string[],
  options: { root?: boolean } = {},
): string {
  const packed = Buffer.from(JSON.stringify(argv)).toString("base64");
  const program =
    "import base64,json,os,sys;a=json.loads(base64.b64decode(sys.argv[1]));os.execvp(a[0],a)";
  return `${options.root === true ? "sudo -n " : ""}python3 -c '${program}' ${packed}`;
}

/** Decodes the arguments that the CLI sends in base64 as a command's last word. */
export function decodeRemoteArgv(command: string): string[] {
  const packed = /^sudo -n python3 -c '[^']*' ([A-Za-z0-9+/=]+)$/.exec(command)?.[1] ?? "";
  try {
    return z.array(z.string()).parse(JSON.parse(Buffer.from(packed, "base64").toString()));
  } catch {
    return [];
  }
}

/** Repeats the command that follows. `tail` fails when the connection is gone, which ends it. */
export const repeatArgv: readonly string[] = [
  "sh",
  "-c",
  'while "$@" 2>&1 | tail -n 1; do sleep 2; done',
  "sh",
];

/**
 * Prints a member's status until the connection ends. Only the launcher knows `--follow`, so an
 * agent that could not install it is asked repeatedly. A viewer may send only that second form,
 * which the launcher recognises.
 */
export function buildFollowStatusCommand(isViewer: boolean): string {
  const repeated = encodeRemoteCommand([...repeatArgv, agentBinaryPath, "status"], { root: true });
  return isViewer
    ? repeated
    : `sudo -n ${agentBinaryPath} status --follow 2>/dev/null || ${repeated}`;
}

/** Reads the journal without the agent, which may be broken, and without colours. */
export const journalArgv: readonly string[] = [
  "env",
  "SYSTEMD_COLORS=0",
  "journalctl",
  "--no-pager",
  "--output=short-iso",
];
