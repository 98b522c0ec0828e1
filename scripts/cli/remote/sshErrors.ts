/** Finds the cause of a failure in what ssh, or the attempt to start it, has reported. Pure. */

/** The fields of execa's result that tell whether ssh has started, and how it has ended. */
export interface SshOutcome {
  readonly exitCode?: number | undefined;
  readonly stderr: string;
  readonly code?: string | undefined;
  readonly cause?: unknown;
  readonly originalMessage?: string | undefined;
}

/** Undefined if ssh has started. execa's other messages quote the arguments, which hold values. */
export function explainStartFailure({
  code,
  cause,
  originalMessage = "",
}: Omit<SshOutcome, "stderr">): string | undefined {
  const { syscall = "" } = (cause ?? {}) as NodeJS.ErrnoException;
  if (!syscall.startsWith("spawn")) return undefined;
  const what =
    code === "ENOENT" ? "is not on this machine's PATH" : "cannot be started on this machine";
  return `ssh ${what}: ${originalMessage}`;
}

const splitLines = (stderr: string): string[] => stderr.trim().split(/\r?\n/);

/** ssh goes on without a key that it cannot read, so these lines precede the refusal. */
export const listUnreadableKeyLines = (stderr: string): string[] => [
  ...new Set(splitLines(stderr).filter((line) => line.startsWith('Load key "'))),
];

/** What ssh adds after the cause: when the first hop has failed, or its configuration is refused. */
const consequencePattern =
  /^kex_exchange_identification: |^Connection closed by UNKNOWN|: terminating, \d+ bad configuration/;

export const isSshConsequence = (line: string): boolean => consequencePattern.test(line);

/** Why ssh itself has failed; empty if it has not said. */
export function findSshCause(stderr: string): string {
  const lines = splitLines(stderr);
  const cause =
    lines.find((line) =>
      /^Host key verification failed|Permission denied|Too many authentication failures/.test(line),
    ) ??
    lines.findLast((line) => !isSshConsequence(line)) ??
    lines[0];
  return [...new Set([...listUnreadableKeyLines(stderr), cause])].join("; ");
}

/** What ssh has said about the end of a connection after the login; often nothing. */
export function findDisconnectCause(stderr: string): string {
  const pattern = /^(client_loop|Connection (to|closed|reset)|Received disconnect|Timeout, server)/;
  return splitLines(stderr).find((line) => pattern.test(line)) ?? "";
}

/** A program's last line of errors. After an uncaught error, Node ends with its own version. */
export function findProgramCause(stderr: string): string {
  const lines = splitLines(stderr);
  const last = lines.at(-1) ?? "";
  if (!/^Node\.js v\d/.test(last)) return last;
  return lines.findLast((line) => /^\w*Error\b/.test(line)) ?? last;
}
