/** Shows a member's systemd journal. */

import { options, UsageError } from "../terminal/errors.ts";
import { remoteCommand, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack } from "../stack/outputs.ts";

const usage = `logs.ts --member m1 [--lines N] [--since WHEN] [--follow]
Shows a member's journal: etcd, the agent, the volume, the first boot.`;

/** The systemd units in a member's journal. */
const units = [
  "etcd.service",
  "agent-boot.service",
  "etcd-upkeep.service",
  "var-lib-etcd.mount",
  "cloud-final.service",
] as const;

/** Runs the command `logs`; returns its exit code. */
export async function logs(): Promise<number> {
  const { values } = options(usage, {
    member: { type: "string" },
    lines: { type: "string", default: "300" },
    since: { type: "string" },
    follow: { type: "boolean", default: false },
    help: { type: "boolean" },
  } as const);
  if (values.help === true || values.member === undefined) {
    process.stdout.write(`${usage}\n`);
    return values.help === true ? 0 : 2;
  }
  if (!/^([1-9]\d{0,6}|all)$/.test(values.lines)) {
    throw new UsageError(`--lines ${values.lines} is neither a number nor "all"`);
  }
  const stack = await readStack();
  const { name } = memberNamed(stack, values.member);
  const command = [
    // Colours are control characters.
    "env",
    "SYSTEMD_COLORS=0",
    "journalctl",
    "--no-pager",
    "--output=short-iso",
    `--lines=${values.lines}`,
    ...units.map((unit) => `--unit=${unit}`),
    ...(values.since === undefined ? [] : [`--since=${values.since}`]),
    ...(values.follow ? ["--follow"] : []),
  ];
  return new SshSession(stack).interactive(
    name,
    remoteCommand(command, { root: true }),
    "printable",
  );
}
