/**
 * Remembers refused SSH logins, so that they are not repeated. After a few of them, an sshd may block
 * the source address, and with it everyone in the same office.
 */

import type { ChildProcess } from "node:child_process";
import type { ClusterStackOutputs } from "../stack/outputs.ts";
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

function explainRefusedKey({ operator }: ClusterStackOutputs): string {
  if (operator === undefined)
    return "the stack's SSH key was refused: if `sshKeyGeneration` has changed, finish `pulumi up`";
  return `your SSH key was refused: if it has a passphrase, unlock it with \`ssh-add\`; otherwise give --ssh-key the key that \`operators\` has for ${operator.name}`;
}

export class RefusedLogins {
  readonly #stack: ClusterStackOutputs;
  readonly #byHost = new Map<string, { readonly reason: string; readonly at: number }>();

  constructor(stack: ClusterStackOutputs) {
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
    this.add(host, explainRefusedKey(this.#stack));
    return this.findReason(host);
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
