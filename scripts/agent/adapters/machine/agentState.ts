/** Publishes what the agent is doing, for its other commands to read. */

import { rm } from "node:fs/promises";
import { uptime } from "node:os";

import { readIfThere, writeDurably } from "../os/files.ts";
import { say } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { Refusal } from "../os/retry.ts";
import { certificatesEnd } from "./tlsFiles.ts";
import { noteChange, noteEvent } from "./eventSpool.ts";

/** What the agent is doing, as `status` shows it. */
export interface AgentState {
  /** `starting`, `running`, `waiting`, `refused` or `failing`. */
  readonly state: "starting" | "running" | "waiting" | "refused" | "failing";
  /** Name of the wait, where there is one. */
  readonly wait?: string;
  /** What it needs, or why it refuses. */
  readonly reason?: string;
}

let last = "";

/** Publishes the state, and logs it when it has changed. */
export async function announce(reported: AgentState): Promise<void> {
  const state = reported.state === "waiting" ? await withExpiry(reported) : reported;
  const text = JSON.stringify(state);
  if (text === last) {
    return;
  }
  last = text;
  say(inWords(state));
  // A new process of the agent is no news, and neither is another reason for the same wait.
  // Other reasons may quote etcd's log, which has clients' keys.
  const told = ["volume", "nextMachine"].includes(state.wait ?? "")
    ? state
    : { ...state, reason: undefined };
  const by = `${state.state} ${state.wait ?? ""}`;
  if (text !== '{"state":"starting"}') await noteChange("state", ["state", inWords(told)], { by });
  await writeDurably(paths.state, `${text}\n`, { mode: 0o644 });
}

/** To the agent, an expired certificate looks like a broken network, so a wait names it. */
async function withExpiry(state: AgentState): Promise<AgentState> {
  const end = await certificatesEnd();
  if (end === undefined || end > Date.now()) {
    return state;
  }
  const expiry = `its certificate expired on ${new Date(end).toISOString()}, and \`pulumi up\` renews it`;
  return { ...state, reason: state.reason === undefined ? expiry : `${expiry}; ${state.reason}` };
}

function inWords({
  state,
  wait,
  reason,
}: Omit<AgentState, "reason"> & { readonly reason?: string | undefined }): string {
  const name = wait === undefined ? "" : ` (${wait})`;
  return `${state}${name}${reason === undefined ? "" : `: ${reason}`}`;
}

/** A volume that hangs, and since which second of the machine's life. */
interface Hang {
  readonly since: number;
  readonly reason: string;
}

async function readHang(): Promise<Hang | undefined> {
  const text = await readIfThere(paths.hang);
  return text === undefined ? undefined : (JSON.parse(text) as Hang);
}

/** Publishes that the volume hangs, or that it answers. It is kept apart from the state, which a stuck main loop cannot update. */
export async function announceHang(
  hang: { readonly seconds: number; readonly reason: string } | undefined,
): Promise<void> {
  const before = await readHang();
  if (before?.reason === hang?.reason) return;
  say(hang?.reason ?? "the volume answers again");
  noteEvent("volume", hang?.reason ?? "the volume answers again");
  if (hang === undefined) return rm(paths.hang);
  const text = JSON.stringify({
    since: uptime() - hang.seconds,
    reason: hang.reason,
  } satisfies Hang);
  await writeDurably(paths.hang, `${text}\n`, { mode: 0o644 });
}

/** For how long the volume has hung; 0 if it answers. */
export async function hangingSeconds(): Promise<number> {
  const hang = await readHang();
  return hang === undefined ? 0 : uptime() - hang.since;
}

/** The state that an agent's process published last. */
export async function announced(): Promise<AgentState | undefined> {
  const hang = await readHang();
  if (hang !== undefined) return { state: "waiting", wait: "volumeHangs", reason: hang.reason };
  const text = await readIfThere(paths.state);
  return text === undefined ? undefined : (JSON.parse(text) as AgentState);
}

/** The same in words: `waiting (volume): …`. */
export async function announcedInWords(): Promise<string> {
  const state = await announced();
  return state === undefined ? "nothing reported yet" : inWords(state);
}

/** Seconds for which the agent must refuse before a command gives up. The agent checks every few seconds whether the reason is gone. */
const refusalSeconds = 10;

/** Ends a command that waits for the agent if the agent refuses, because waiting does not help then. */
export class RefusalWatch {
  readonly #member: string;
  #since: number | undefined;

  constructor(member: string) {
    this.#member = member;
  }

  /** One check; throws a Refusal with the agent's reason once that has lasted long enough. */
  async look(): Promise<void> {
    const state = await announced();
    if (state?.state !== "refused") {
      this.#since = undefined;
      return;
    }
    this.#since ??= performance.now();
    if (performance.now() - this.#since >= refusalSeconds * 1000) {
      throw new Refusal(
        `${this.#member}: refused: ${state.reason ?? "no reason was given"}. Waiting does not help. Remedy: see "What a refusal needs" in docs/membership.md, then run \`pulumi up\` again`,
      );
    }
  }
}
