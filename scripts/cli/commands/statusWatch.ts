/** `status --watch`: shows the cluster's state live. */

import { setTimeout as sleep } from "node:timers/promises";
import { signInEarlyForMfa } from "../aws/credentials.ts";
import { readRaisedAlarms, type RaisedAlarms } from "../aws/alarms.ts";
import {
  queryGroupInstance,
  buildMemberStatusRow,
  type MemberInstanceStatus,
} from "../status/members.ts";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";
import type { SshSession } from "../remote/sshSession.ts";
import { getClusterName, type StackMember } from "../stack/outputs.ts";
import {
  diffClusterStatus,
  fillFromPreviousStatus,
  renderWatchScreen,
  type StatusScreenAlarms,
  type StatusChange,
  type ScreenLine,
  type WatchedMember,
  type WatchedCluster,
} from "../status/screen.ts";
import { colourByHealth } from "../terminal/output.ts";
import { listSuggestedCommands } from "../status/advice.ts";
import { describeMemberCondition } from "../status/memberConditions.ts";
import { diagnoseCluster } from "../status/diagnosis.ts";
import { listMembershipNotes } from "../status/quorum.ts";
import { openCluster } from "../remote/openCluster.ts";

/** A member counts as unresponsive after this long. Its agent takes up to 5 s when etcd hangs. */
const memberSilenceTimeoutMs = 15_000;

const maxDisplayedChanges = 200;

/** Streams one member's status over SSH. Only the latest line is parsed, once a second. */
export class MemberStatusStream {
  readonly #member: StackMember;
  #machine: MemberInstanceStatus = {};
  #row: WatchedMember["row"];
  #line: string | undefined;
  #heardAt = Date.now();
  #why: string | undefined;
  #isAsked = true;

  constructor(member: StackMember) {
    this.#member = member;
    this.#row = buildMemberStatusRow(member, {
      code: 1,
      stdout: "",
      stderr: "asked",
      timedOut: false,
    });
  }

  /** Keeps an SSH connection to the member open, and reconnects when it drops. */
  async follow(session: SshSession): Promise<never> {
    const { name, groupName } = this.#member;
    for (;;) {
      const reason = await session.followStatus(name, (line) => {
        this.#line = line;
        this.#heardAt = Date.now();
        this.#why = undefined;
      });
      // Auto Scaling may know why the member does not answer, for example that it has no instance.
      const { instanceId, health, ...machine } = await queryGroupInstance(groupName);
      this.#machine = machine;
      if (instanceId !== undefined) this.#row = { ...this.#row, instanceId };
      this.#why = health === undefined ? reason : sanitizeToOneLine(health);
      await sleep(2000);
    }
  }

  /** Returns the member's last known status. */
  look(now: number): WatchedMember {
    if (this.#line !== undefined) {
      const isAnswer = this.#line.startsWith("{");
      const output = isAnswer
        ? { code: 0, stdout: this.#line, stderr: "" }
        : { code: 1, stdout: "", stderr: this.#line };
      this.#row = fillFromPreviousStatus(
        this.#row,
        buildMemberStatusRow(this.#member, { ...output, timedOut: false }),
      );
      this.#line = undefined;
      this.#isAsked = false;
    }
    const why =
      this.#why ?? (now - this.#heardAt > memberSilenceTimeoutMs ? "no answer in time" : undefined);
    if (why === undefined) return { row: this.#row, isAsked: this.#isAsked };
    this.#isAsked = false;
    // SSH drops a dead connection well within twice the timeout, so after that the agent is slow.
    const isSlow = this.#why === undefined && now - this.#heardAt > 2 * memberSilenceTimeoutMs;
    const contact = isSlow ? "agentSlow" : "noSsh";
    const row = { ...this.#row, ...(isSlow ? {} : this.#machine), contact, health: why } as const;
    return { row, silent: { since: this.#heardAt, why } };
  }
}

/** Polls the cluster's CloudWatch alarms every 30 seconds. */
class AlarmPoller {
  seen: StatusScreenAlarms = {};
  found: RaisedAlarms = {};

  async follow(cluster: string): Promise<never> {
    for (;;) {
      this.found = await readRaisedAlarms(cluster);
      const { raised, problem = "" } = this.found;
      this.seen = raised
        ? { raised: raised.map(({ name }) => `${cluster}-${name}`) }
        : { ...this.seen, problem };
      await sleep(30_000, undefined, { ref: false });
    }
  }
}

/**
 * Escape sequences that enter the terminal's alternate screen with a hidden cursor, and leave it.
 */
const alternateScreenCodes = {
  second: "\u001b[?1049h\u001b[?25l",
  first: "\u001b[?25h\u001b[?1049l",
} as const;

/** Redraws the screen in place. */
function redrawScreen(lines: readonly ScreenLine[]): void {
  const shown = lines.map(({ text, isBad }) =>
    isBad === true ? colourByHealth(text, false) : text,
  );
  process.stdout.write(`\u001b[H${shown.join("\u001b[K\r\n")}\u001b[K\u001b[J`);
}

/** Describes the members' health in the same words as `status`, and adds the first next step. */
export function buildClusterView(
  seen: readonly WatchedMember[],
  { seen: alarms, found }: Pick<AlarmPoller, "seen" | "found">,
  verbose: boolean,
): WatchedCluster {
  const findings = { members: seen.map(({ row }) => row), alarms: found };
  const diagnosis = diagnoseCluster(findings);
  const members = seen.map((each, at) => {
    const member = diagnosis.members[at];
    if (verbose || each.isAsked === true || member === undefined) return each;
    return { ...each, row: { ...each.row, health: describeMemberCondition(member) } };
  });
  const [next] = seen.some(({ isAsked }) => isAsked)
    ? []
    : listSuggestedCommands(diagnosis, findings);
  const membershipNotes = listMembershipNotes(diagnosis);
  return {
    members,
    alarms,
    membershipNotes,
    next: next && (next.isWait ? next.why : next.command),
  };
}

/** Once a second, passes the cluster's state and its changes to `show`. */
async function pollClusterView(
  streams: readonly MemberStatusStream[],
  alarms: AlarmPoller,
  verbose: boolean,
  show: (view: WatchedCluster, news: readonly StatusChange[], now: number) => void,
): Promise<never> {
  let before: WatchedCluster | undefined;
  for (;;) {
    const now = Date.now();
    const seen = streams.map((each) => each.look(now));
    const view = buildClusterView(seen, alarms, verbose);
    show(view, diffClusterStatus(before, view, now), now);
    before = view;
    // Only the members' streams keep the process alive, so that it ends when they have failed.
    await sleep(1000, undefined, { ref: false });
  }
}

function createScreenRenderer(): Parameters<typeof pollClusterView>[3] {
  const since = Date.now();
  let past: StatusChange[] = [];
  process.stdout.write(alternateScreenCodes.second);
  return (view, news, now) => {
    past = [...past, ...news].slice(-maxDisplayedChanges);
    redrawScreen(renderWatchScreen(view, { changes: past, since, now }, process.stdout));
  };
}

const printChangeLines: Parameters<typeof pollClusterView>[3] = (_, news) => {
  for (const { at, text } of news) {
    process.stdout.write(`${new Date(at).toISOString().slice(0, 19)}Z ${text}\n`);
  }
};

/** With `verbose`, a member's health is shown as etcd's own error text. */
export async function runStatusWatchCommand(verbose: boolean): Promise<number> {
  // Ctrl-C is the normal way to stop watching, so it exits with 0.
  process.once("SIGINT", () => process.exit(0));
  const { stack, session } = await openCluster("viewer");
  await signInEarlyForMfa();
  const streams = stack.members.map((member) => new MemberStatusStream(member));
  const alarms = new AlarmPoller();
  const isTerminal = process.stdout.isTTY && process.env["TERM"] !== "dumb";
  const leave = (): void => {
    if (isTerminal) process.stdout.write(alternateScreenCodes.first);
  };
  process.once("exit", leave);
  try {
    return await Promise.race([
      pollClusterView(
        streams,
        alarms,
        verbose,
        isTerminal ? createScreenRenderer() : printChangeLines,
      ),
      alarms.follow(getClusterName(stack)),
      ...streams.map((each) => each.follow(session)),
    ]);
  } finally {
    // Leave the alternate screen first, or an error message would vanish with it.
    process.off("exit", leave);
    leave();
  }
}
