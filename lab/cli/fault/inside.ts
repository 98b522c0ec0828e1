/** Runs programs for faults inside a member's machine. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { execa } from "execa";
import { machineOf, type Member } from "./members.ts";

const pki = "/etc/etcd/pki";

/** Runs a program in a member's machine, where etcdctl calls that member alone, as its agent. Returns the output. */
export async function inside(
  member: Member,
  argv: readonly string[],
  { timeoutSeconds = 60 }: { readonly timeoutSeconds?: number } = {},
): Promise<string> {
  const { pid } = machineOf(member);
  if (pid === undefined) throw new Error(`${member.name}: its machine does not run`);
  const { stdout } = await execa(
    "nsenter",
    ["-t", String(pid), "-m", "-u", "-i", "-n", "-p", "-r", "--", ...argv],
    {
      stdin: "ignore",
      timeout: timeoutSeconds * 1000,
      extendEnv: false,
      env: {
        PATH: "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        ETCDCTL_ENDPOINTS: `https://${member.address}:2379`,
        ETCDCTL_CACERT: `${pki}/client-ca.crt`,
        ETCDCTL_CERT: `${pki}/agent.crt`,
        ETCDCTL_KEY: `${pki}/agent.key`,
      },
    },
  );
  return stdout;
}

/**
 * Starts a program inside a machine that reports when its fault is in effect, and undoes it when its input ends: on request, or when this
 * process ends in any way. Returns how to end it.
 */
export async function lasting(file: string, args: readonly string[]): Promise<() => Promise<void>> {
  // In a process group of its own, because Ctrl-C is meant for this process only.
  const child = spawn(file, args, { stdio: ["pipe", "pipe", "pipe"], detached: true });
  const output = text(child.stderr);
  const ended = once(child, "exit");
  const begun = await Promise.race([once(child.stdout, "data"), ended.then(() => undefined)]);
  if (begun === undefined) throw new Error(`cannot cause the fault: ${await output}`);
  return async () => {
    child.stdin.end();
    await ended;
  };
}

/** Like `lasting`, with two shell snippets that get the arguments as `$1` and so on. If the target is gone, there is nothing to undo. */
export function lastingly(
  begin: string,
  undo: string,
  ...args: readonly string[]
): Promise<() => Promise<void>> {
  const script = `set -e\ntrap '${undo} || :' EXIT\n${begin}\necho begun\ncat`;
  return lasting("bash", ["-c", script, "fault", ...args]);
}
