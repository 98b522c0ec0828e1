/**
 * Remembers refused SSH logins, so that they are not repeated. After a few of them, an sshd may block
 * the source address, and with it everyone in the same office.
 */

import type { ChildProcess } from "node:child_process";
import type { ClusterStackOutputs } from "../stack/outputs.ts";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";
import {
  explainStartFailure,
  findSshCause,
  listUnreadableKeyLines,
  type SshOutcome,
} from "./sshErrors.ts";
import { bastionHostAlias } from "./sshFiles.ts";

/**
 * A refusal expires, because a command that is under way must outlast a new machine that does not
 * have its accounts yet.
 */
const refusalLifetimeMs = 30_000;

/** ssh exits with 255 for every failure, so only its message tells that a key was refused. */
function isKeyRefusal(stderr: string): boolean {
  return /Permission denied \([\w,@.-]+\)\.|: Too many authentication failures/.test(stderr);
}

function explainRefusedKey({ operator }: ClusterStackOutputs, stderr: string): string {
  const hasUnreadableKey = listUnreadableKeyLines(stderr).length > 0;
  const unreadable =
    "ssh cannot read a key on this machine: it must be a private key, with mode 0600, Unix line ends and a last newline";
  if (operator === undefined) {
    return hasUnreadableKey
      ? unreadable
      : "the stack's SSH key was refused: if `sshKeyGeneration` has changed, finish `pulumi up`";
  }
  const refused = `your SSH key was refused: if it has a passphrase, unlock it with \`ssh-add\`; otherwise give --ssh-key the key that \`operators\` has for ${operator.name}`;
  if (!hasUnreadableKey) return refused;
  // Without --ssh-key, ssh tries the usual files, and the unreadable one may be another key.
  return operator.keyFile === undefined ? `${refused}. Also, ${unreadable}` : unreadable;
}

export class RefusedLogins {
  readonly #stack: ClusterStackOutputs;
  readonly #keyLink: string;
  readonly #byHost = new Map<string, { readonly reason: string; readonly at: number }>();

  /** @param folder has the link by which ssh knows the operator's key file */
  constructor(stack: ClusterStackOutputs, folder: string) {
    this.#keyLink = `${folder}/key`;
    this.#stack = stack;
  }

  /** `bastionHostAlias` stands for any first hop, whose refusal applies to all members. */
  add(host: string, reason: string): void {
    this.#byHost.set(host, { reason, at: performance.now() });
  }

  /**
   * Notes and explains a refusal, if ssh has ended with one. It counts only for the host that ssh was
   * started for: a compromised member could print one in the bastion's name.
   */
  noteExit(host: string, code: number | null | undefined, stderr: string): string | undefined {
    if (code !== 255 || !isKeyRefusal(stderr)) return undefined;
    const { keyFile = this.#keyLink } = this.#stack.operator ?? {};
    const cause = findSshCause(stderr).replaceAll(`"${this.#keyLink}"`, () => `"${keyFile}"`);
    this.add(host, `${explainRefusedKey(this.#stack, stderr)} (${sanitizeToOneLine(cause)})`);
    return this.findReason(host);
  }

  /** Notes and explains that ssh has not started, if so. That would be the same for every host. */
  noteStartFailure(outcome: Omit<SshOutcome, "stderr">): string | undefined {
    const reason = explainStartFailure(outcome);
    if (reason !== undefined) this.add(bastionHostAlias, reason);
    return reason;
  }

  /** Calls `noteExit` for an ssh whose standard error nobody collects. */
  watchProcess(host: string, ssh: ChildProcess): void {
    let tail = "";
    ssh.stderr?.on("data", (chunk: Buffer) => {
      tail = (tail + chunk.toString()).slice(-4096);
    });
    ssh.once("close", (code: number | null) => this.noteExit(host, code, tail));
  }

  /** Returns why no login to this host may be tried now, if so. */
  findReason(host: string): string | undefined {
    return [bastionHostAlias, host]
      .flatMap((name) => this.#byHost.get(name) ?? [])
      .find(({ at }) => performance.now() - at < refusalLifetimeMs)?.reason;
  }

  /** Returns a reason only if no member is left to try. */
  findReasonForAll(): string | undefined {
    const reasons = this.#stack.members.map(({ name }) => this.findReason(name));
    return reasons.includes(undefined) ? undefined : reasons[0];
  }

  throwIfAllRefused(): void {
    const reason = this.findReasonForAll();
    if (reason !== undefined) throw new Error(reason);
  }
}
