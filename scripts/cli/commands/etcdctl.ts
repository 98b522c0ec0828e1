/** Runs etcdctl on a member's machine. */

import { renameSync, rmSync, writeFileSync } from "node:fs";
import {
  pkiFiles,
  backupLock,
  etcdFolder,
  volumeMount,
} from "../../../components/contract/machinePaths.ts";
import { ports } from "../../../components/contract/ports.ts";
import { UsageError } from "../terminal/errors.ts";
import { remoteCommand, SshSession, sshFailed } from "../remote/sshSession.ts";
import { memberNamed, readStack, clientTlsOf, type ClientTls } from "../stack/outputs.ts";
import { tell } from "../terminal/output.ts";
import { X509Certificate } from "node:crypto";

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

/** The variable that carries the operators' certificate and key to a member. */
const carrier = "LC_ETCD_CLIENT";

/** Runs etcdctl with the carrier's files in place of the agent's. They are in its memory only, and in no argument. */
const asOperator = `import base64, json, os, sys
words, packed = sys.argv[1:], os.environ.pop("${carrier}", None)
if packed is None:
    print("this machine's sshd does not accept ${carrier}: using its agent's certificate", file=sys.stderr)
for word, text in json.loads(base64.urlsafe_b64decode((packed or "e30") + "==")).items():
    file = os.memfd_create("client", 0)
    os.write(file, text.encode())
    words[words.index(word)] = "%s=/proc/self/fd/%d" % (word.split("=")[0], file)
os.execv(words[0], words)`;

/** The command and its variables, so that etcd's log names the operator. Without a valid certificate of theirs, the agent's is used. */
function operatorCommand(
  etcdctl: readonly string[],
  tls: ClientTls | undefined,
): { command: readonly string[]; variables: Record<string, string> } {
  const [certificate, key] = [`--cert=${pkiFiles.agentCertificate}`, `--key=${pkiFiles.agentKey}`];
  const isDefault = [certificate, key].every((word) => beforeDashes(etcdctl).includes(word));
  if (tls === undefined || !isDefault) return { command: etcdctl, variables: {} };
  if (Date.parse(new X509Certificate(tls.certificate).validTo) < Date.now()) {
    tell("the operators' certificate has expired, and `pulumi up` renews it: using the agent's");
    return { command: etcdctl, variables: {} };
  }
  const files = JSON.stringify({ [certificate]: tls.certificate, [key]: tls.key });
  return {
    command: ["python3", "-c", asOperator, ...etcdctl],
    variables: { [carrier]: Buffer.from(files).toString("base64url") },
  };
}

/** Runs the command `etcdctl`, on the first member that can be reached unless one is named; returns etcdctl's exit code. */
export async function etcdctl(
  rest: readonly string[],
  member: string | undefined,
): Promise<number> {
  // Node has replaced such bytes by U+FFFD, so etcd would get another key or value than was typed.
  const damaged = rest.findIndex((word) => word.includes("\uFFFD"));
  if (damaged >= 0) {
    throw new UsageError(
      `argument ${damaged + 1} is not UTF-8, or contains U+FFFD: give a binary value on standard input (put KEY < FILE), and use a binary key from a shell on a member (etcd-cluster ssh)`,
    );
  }
  const stack = await readStack();
  const session = new SshSession(stack);
  const candidates =
    member === undefined
      ? stack.members.map(({ name }) => name)
      : [memberNamed(stack, member).name];
  const program = `${etcdFolder("current")}/etcdctl`;
  const snapshot = snapshotOf(rest);
  if (snapshot === undefined) {
    const args = completed(
      rest,
      stack.members.map(({ address }) => address),
    );
    const { command, variables } = operatorCommand([program, ...args], clientTlsOf(stack));
    const output = process.stdout.isTTY ? "printable" : "raw";
    for (const host of candidates) {
      const remote = remoteCommand(command, { root: true });
      const code = await session.interactive(host, remote, output, variables);
      if (code !== sshFailed || session.hasLoggedIn(host)) return code;
    }
    throw new Error(
      `no machine can be reached by SSH (${candidates.join(", ")}); \`etcd-cluster status\` says more`,
    );
  }
  const host = await session.reachable(candidates);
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
