/** Runs etcdctl on a member's machine. */

import { renameSync, rmSync, writeFileSync } from "node:fs";
import {
  pkiFiles,
  backupLock,
  etcdFolder,
  volumeMount,
} from "../../../components/contract/machinePaths.ts";
import { ports } from "../../../components/contract/ports.ts";
import { options, splitOwn, UsageError } from "../terminal/errors.ts";
import { remoteCommand, SshSession } from "../remote/sshSession.ts";
import { memberNamed, readStack } from "../stack/outputs.ts";

const usage = `etcdctl.ts [--member m1] [--] ETCDCTL-ARGUMENTS
Runs etcdctl on a member (the first one that can be reached, unless you name one) with that member's agent certificate, against all members
unless the arguments name endpoints. Input and output are this terminal's, and \`snapshot save FILE\` writes the file here.
On a terminal, control characters are shown by their numbers; a file or pipe gets them unchanged.`;

/** The arguments before `--`. Those after it are keys and values, whatever they look like. */
function beforeDashes(args: readonly string[]): readonly string[] {
  return args.includes("--") ? args.slice(0, args.indexOf("--")) : args;
}

/**
 * Adds the options that the caller did not give. (They are not set as ETCDCTL_ variables, because etcdctl refuses a setting given both
 * ways. They are not always added, because `--endpoints` given twice means both.)
 */
export function completed(args: readonly string[], addresses: readonly string[]): string[] {
  const defaults = {
    "--endpoints": addresses.map((address) => `https://${address}:${ports.client}`).join(","),
    "--cacert": pkiFiles.clientCa,
    "--cert": pkiFiles.agentCertificate,
    "--key": pkiFiles.agentKey,
  };
  const missing = Object.entries(defaults).filter(
    ([name]) => !beforeDashes(args).some((word) => word === name || word.startsWith(`${name}=`)),
  );
  return [...missing.map(([name, value]) => `${name}=${value}`), ...args];
}

/** The file to which a snapshot will be saved, if the arguments say so, and the arguments without it. */
export function snapshotOf(
  args: readonly string[],
): { file: string; rest: readonly string[] } | undefined {
  const at =
    2 +
    beforeDashes(args).findIndex(
      (word, index) => word === "snapshot" && args[index + 1] === "save",
    );
  const file = args[at];
  return at < 2 || file === undefined || file.startsWith("-")
    ? undefined
    : { file, rest: args.toSpliced(at, 1) };
}

/**
 * Saves a snapshot as the agent does for a backup: with the same lock and folder, and only if etcd keeps enough room to grow to its quota
 * (a third of the volume). Writes it to stdout.
 */
const saving = `cd "$1" && shift
df --output=avail,size . | tail -n 1 | awk '{ exit $1 < $2 / 3 + 524288 }' || { echo "the data volume has no room for a copy" >&2; exit 1; }
rm -rf upkeep/backup
mkdir -m 700 -p upkeep/backup
trap 'rm -rf upkeep/backup' EXIT
nice -n 19 "$@" "$PWD/upkeep/backup/snapshot.db" >/dev/null && cat upkeep/backup/snapshot.db`;

/** The command that writes a snapshot to stdout, given an etcdctl command that lacks only the file. */
export function snapshotCommand(
  etcdctl: readonly string[],
  { volume = volumeMount, lock = backupLock } = {},
): string[] {
  return ["flock", "--timeout", "900", lock, "sh", "-c", saving, "sh", volume, ...etcdctl];
}

/** Runs the command `etcdctl`; returns its exit code. */
export async function etcdctl(): Promise<number> {
  const { own, rest } = splitOwn(process.argv.slice(2), ["--member"], ["--help"]);
  const { values } = options(
    usage,
    { member: { type: "string" }, help: { type: "boolean" } } as const,
    own,
  );
  if (values.help === true || rest.length === 0) {
    process.stdout.write(`${usage}\n`);
    return values.help === true ? 0 : 2;
  }
  // Node has replaced such bytes by U+FFFD, so etcd would get another key or value than was typed.
  const damaged = rest.findIndex((word) => word.includes("\uFFFD"));
  if (damaged >= 0) {
    throw new UsageError(
      `argument ${damaged + 1} is not UTF-8, or contains U+FFFD: give a binary value on standard input (put KEY < FILE), and use a binary key from a shell on a member (make ssh)`,
    );
  }
  const stack = await readStack();
  const session = new SshSession(stack);
  const candidates =
    values.member === undefined
      ? stack.members.map(({ name }) => name)
      : [memberNamed(stack, values.member).name];
  const host = await session.reachable(candidates);
  const program = `${etcdFolder(stack.etcdVersion)}/etcdctl`;
  const snapshot = snapshotOf(rest);
  if (snapshot === undefined) {
    const args = completed(
      rest,
      stack.members.map(({ address }) => address),
    );
    const output = process.stdout.isTTY ? "printable" : "raw";
    return session.interactive(host, remoteCommand([program, ...args], { root: true }), output);
  }
  const args = completed(snapshot.rest, [memberNamed(stack, host).address]);
  const command = remoteCommand(snapshotCommand([program, ...args]), { root: true });
  const part = `${snapshot.file}.part`;
  writeFileSync(part, "", { mode: 0o600 });
  const code = await session.interactive(host, command, { file: part });
  if (code === 0) renameSync(part, snapshot.file);
  else rmSync(part);
  process.stderr.write(code === 0 ? `snapshot of ${host} saved at ${snapshot.file}\n` : "");
  return code;
}
