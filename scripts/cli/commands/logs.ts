/** Shows a member's systemd journal. */

import { UsageError } from "../terminal/errors.ts";
import { remoteCommand, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack } from "../stack/outputs.ts";

/** The systemd units in a member's journal. */
const units = [
  "etcd.service",
  "agent-boot.service",
  "etcd-upkeep.service",
  "var-lib-etcd.mount",
  "cloud-final.service",
] as const;

/** The options of `logs`. */
export interface LogOptions {
  readonly lines: string;
  readonly since?: string | undefined;
  readonly follow: boolean;
}

/** Runs the command `logs`; returns its exit code. */
export async function logs(member: string, values: LogOptions): Promise<number> {
  if (!/^([1-9]\d{0,6}|all)$/.test(values.lines)) {
    throw new UsageError(`--lines ${values.lines} is neither a number nor "all"`);
  }
  const stack = await readStack();
  const { name } = memberNamed(stack, member);
  const command = [
    // Colours are control characters.
    "env",
    "SYSTEMD_COLORS=0",
    "journalctl",
    "--no-pager",
    "--output=short-iso",
    `--lines=${values.lines}`,
    ...units.map((unit) => `--unit=${unit}`),
    ...(values.since === undefined
      ? []
      : [`--since=${values.since.replace(/^(?=\d+[smhd]$)/, "-")}`]),
    ...(values.follow ? ["--follow"] : []),
  ];
  return new SshSession(stack).interactive(
    name,
    remoteCommand(command, { root: true }),
    "printable",
  );
}
