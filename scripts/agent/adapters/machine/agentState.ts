/** Publishes what the agent is doing, for its other commands to read. */

import { rm } from "node:fs/promises";
import { uptime } from "node:os";

import { NonRetryableError } from "../../../../components/contract/util/retry.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { logLine } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { readEarliestCertificateExpiry } from "./tlsFiles.ts";
import { recordEventIfChanged, recordEvent } from "./eventSpool.ts";

/** What the agent is doing, as `status` shows it. */
export interface AgentState {
  readonly state: "starting" | "running" | "waiting" | "refused" | "failing";
  /** Name of the condition that the agent waits for, if any. */
  readonly wait?: string;
  /** What the agent is waiting for, or why it refuses to continue. */
  readonly reason?: string;
}

let lastPublishedState = "";

/** Publishes the agent's state, and logs it if it has changed. */
export async function publishAgentState(reported: AgentState): Promise<void> {
  const state = reported.state === "waiting" ? await addCertificateExpiry(reported) : reported;
  const text = JSON.stringify(state);
  if (text === lastPublishedState) {
    return;
  }
  lastPublishedState = text;
  logLine(formatAgentState(state));
  // An agent restart is not an event, nor is a new reason for the same wait. Most reasons are left
  // out of events, because they may quote etcd's log, which has clients' keys.
  const redacted = ["volume", "nextMachine"].includes(state.wait ?? "")
    ? state
    : { ...state, reason: undefined };
  const by = `${state.state} ${state.wait ?? ""}`;
  if (text !== '{"state":"starting"}')
    await recordEventIfChanged("state", ["state", formatAgentState(redacted)], { by });
  await writeFileDurably(paths.state, `${text}\n`, { mode: 0o644 });
}

/**
 * Adds an expired certificate to a wait's reason, because to the agent it looks like a broken
 * network.
 */
async function addCertificateExpiry(state: AgentState): Promise<AgentState> {
  const end = await readEarliestCertificateExpiry();
  if (end === undefined || end > Date.now()) {
    return state;
  }
  const expiry = `its certificate expired on ${new Date(end).toISOString()}, and \`pulumi up\` renews it`;
  return { ...state, reason: state.reason === undefined ? expiry : `${expiry}; ${state.reason}` };
}

function formatAgentState({
  state,
  wait,
  reason,
}: Omit<AgentState, "reason"> & { readonly reason?: string | undefined }): string {
  const name = wait === undefined ? "" : ` (${wait})`;
  return `${state}${name}${reason === undefined ? "" : `: ${reason}`}`;
}

/** A hung volume, and the machine's uptime in seconds when the hang began. */
interface VolumeHang {
  readonly since: number;
  readonly reason: string;
}

async function readVolumeHang(): Promise<VolumeHang | undefined> {
  const text = await readFileIfExists(paths.hang);
  return text === undefined ? undefined : (JSON.parse(text) as VolumeHang);
}

/**
 * Publishes whether the volume hangs. This has its own file, because a stuck main loop cannot
 * update the agent's state.
 */
export async function publishVolumeHang(
  hang: { readonly seconds: number; readonly reason: string } | undefined,
): Promise<void> {
  const before = await readVolumeHang();
  if (before?.reason === hang?.reason) return;
  logLine(hang?.reason ?? "the volume answers again");
  const at = Date.now() - (before === undefined ? 1000 * (hang?.seconds ?? 0) : 0);
  recordEvent("volume", hang?.reason ?? "the volume answers again", at);
  if (hang === undefined) return rm(paths.hang);
  const text = JSON.stringify({
    since: uptime() - hang.seconds,
    reason: hang.reason,
  } satisfies VolumeHang);
  await writeFileDurably(paths.hang, `${text}\n`, { mode: 0o644 });
}

/** Seconds for which the volume has hung; 0 if it responds. */
export async function readVolumeHangSeconds(): Promise<number> {
  const hang = await readVolumeHang();
  return hang === undefined ? 0 : uptime() - hang.since;
}

/** Reads the state that the agent published last. */
export async function readAgentState(): Promise<AgentState | undefined> {
  const hang = await readVolumeHang();
  if (hang !== undefined) return { state: "waiting", wait: "volumeHangs", reason: hang.reason };
  const text = await readFileIfExists(paths.state);
  return text === undefined ? undefined : (JSON.parse(text) as AgentState);
}

/** Describes the agent's published state, as in `waiting (volume): …`. */
export async function describeAgentState(): Promise<string> {
  const state = await readAgentState();
  return state === undefined ? "nothing reported yet" : formatAgentState(state);
}

/**
 * Seconds for which the agent must refuse before a command gives up. The agent checks every few
 * seconds whether the reason is gone.
 */
const refusalGraceSeconds = 10;

/**
 * Fails a command that waits for the agent once the agent refuses, because waiting will not help.
 */
export class AgentRefusalWatch {
  readonly #member: string;
  #since: number | undefined;

  constructor(member: string) {
    this.#member = member;
  }

  /** Throws a Refusal with the agent's reason if the agent has refused for long enough. */
  async look(): Promise<void> {
    const state = await readAgentState();
    if (state?.state !== "refused") {
      this.#since = undefined;
      return;
    }
    this.#since ??= performance.now();
    if (performance.now() - this.#since >= refusalGraceSeconds * 1000) {
      throw new NonRetryableError(
        `${this.#member}: refused: ${state.reason ?? "no reason was given"}. Waiting does not help. Remedy: see "What a refusal needs" in docs/membership.md, then run \`pulumi up\` again`,
      );
    }
  }
}
