/** Renders the screen of `status --watch`: the cluster's latest state, and its recent changes. */

import { formatByteSize, formatTable } from "../terminal/table.ts";
import { formatAgentState, pickNewest, listStatusNotes, type MemberStatusRow } from "./members.ts";

export interface WatchedMember {
  /** The last status that the member's agent reported. */
  readonly row: MemberStatusRow;
  /** Whether the member's first status is still pending. */
  readonly isAsked?: boolean;
  /** Since when the member has not answered, and why; undefined while it answers. */
  readonly silent?: { readonly since: number; readonly why: string };
}

export interface WatchedCluster {
  readonly members: readonly WatchedMember[];
  readonly alarms: StatusScreenAlarms;
  /** How etcd's member list differs from the stack's members. */
  readonly membershipNotes?: readonly string[];
  /** The command or advice to suggest to the operator. */
  readonly next?: string | undefined;
}

export interface StatusScreenAlarms {
  /** Names of the raised alarms; undefined before the first answer. */
  readonly raised?: readonly string[];
  /** Why the last call to CloudWatch failed. */
  readonly problem?: string;
}

/** A change in the cluster's state between two polls. */
export interface StatusChange {
  readonly at: number;
  readonly text: string;
  /** Whether this is the first value seen for its subject, and so not a real change. */
  readonly isFirst: boolean;
}

/**
 * A lag of up to this many revisions is not reported. Members are polled at different times, so
 * under writes their revisions are never exactly equal.
 */
const maxIgnoredRevisionLag = 1000;

/** Formats the time of day, in UTC like the machines' logs. */
const formatUtcTimeOfDay = (time: number): string => new Date(time).toISOString().slice(11, 19);

/** How many revisions each member is behind the newest one. */
function computeRevisionLags(members: readonly WatchedMember[]): Map<string, number> {
  const answering = members.flatMap(({ row, silent }) =>
    silent === undefined && row.revision !== null
      ? [{ name: row.name, revision: row.revision }]
      : [],
  );
  const newest = Math.max(...answering.map(({ revision }) => revision));
  return new Map(answering.map(({ name, revision }) => [name, newest - revision]));
}

/** Fills gaps in a member's new status from its previous one, for example while etcd is down. */
export function fillFromPreviousStatus(
  before: MemberStatusRow,
  now: MemberStatusRow,
): MemberStatusRow {
  return {
    ...now,
    instanceId: now.instanceId ?? before.instanceId,
    version: now.version ?? before.version,
    agent: now.agent ?? before.agent,
    upkeep: now.upkeep ?? before.upkeep,
  };
}

/** Flattens the cluster's state into one text per subject, so that two polls can be compared. */
function flattenClusterStatus({
  members,
  alarms,
  membershipNotes = [],
}: WatchedCluster): Map<string, string> {
  const facts = new Map<string, string>();
  const behind = computeRevisionLags(members);
  for (const { row, silent, isAsked } of members) {
    if (isAsked === true) continue;
    const { name, role, health, instanceId, version, agent, notice, upkeep } = row;
    const said = role === null ? health : `${role}, ${health}`;
    facts.set(name, silent === undefined ? said : `does not answer: ${silent.why}`);
    if (instanceId !== null) facts.set(`${name}, machine`, instanceId);
    if (version !== null) facts.set(`${name}, etcd`, version);
    if (agent !== null) facts.set(`${name}, agent`, formatAgentState(agent));
    if (row.ageMs !== undefined)
      facts.set(`${name}, facts`, `${Math.ceil(row.ageMs / 1000)} s old`);
    if (notice !== null) facts.set(`${name}, notice`, notice);
    if ((behind.get(name) ?? 0) > maxIgnoredRevisionLag) {
      facts.set(`${name}, data`, `more than ${maxIgnoredRevisionLag} revisions behind`);
    }
    for (const [part, reason] of Object.entries(upkeep?.problems ?? {})) {
      facts.set(`${name}, ${part}`, `failed: ${reason}`);
    }
  }
  const upkeep = members.map(({ row }) => row.upkeep ?? undefined);
  for (const { key } of pickNewest(
    upkeep.map((each) => each?.newest),
    ({ takenAt }) => takenAt,
  )) {
    facts.set("last backup", key);
  }
  for (const { ok, said } of pickNewest(
    upkeep.map((each) => each?.drill),
    ({ at }) => at,
  )) {
    facts.set("last restore drill", `${ok ? "" : "FAILED: "}${said}`);
  }
  if (membershipNotes.length > 0) facts.set("member list", membershipNotes.join("; "));
  for (const name of alarms.raised ?? []) facts.set(`alarm ${name}`, "raised");
  return facts;
}

/**
 * Masks the numbers in a status text, so that a ticking counter is not reported as a change.
 * Instance ids, versions, backups and drills keep their numbers.
 */
const maskVolatileNumbers = (about: string, text: string): string =>
  /, (machine|etcd)$|^last/.test(about) ? text : text.replace(/\d+/g, "0");

/** Lists the changes between two polls; on the first poll, every fact. */
export function diffClusterStatus(
  before: WatchedCluster | undefined,
  after: WatchedCluster,
  at: number,
): StatusChange[] {
  const old = before === undefined ? new Map<string, string>() : flattenClusterStatus(before);
  const now = flattenClusterStatus(after);
  const isFirst = (about: string): boolean => {
    if (about.startsWith("alarm ")) return before?.alarms.raised === undefined;
    // The last backup or drill is known only once all members have answered.
    if (about.startsWith("last "))
      return before?.members.some(({ isAsked }) => isAsked === true) !== false;
    return !old.has(about.split(",")[0] ?? "");
  };
  const different = [...now].filter(
    ([about, text]) =>
      maskVolatileNumbers(about, old.get(about) ?? "") !== maskVolatileNumbers(about, text),
  );
  const over = [...old.keys()].filter((about) => !now.has(about));
  return [
    ...different.map(([about, text]) => ({
      at,
      text: `${about}: ${text}`,
      isFirst: isFirst(about),
    })),
    ...over.map((about) => ({ at, text: `${about}: over`, isFirst: false })),
  ];
}

export interface ScreenLine {
  readonly text: string;
  /** Whether the line reports a problem, and is shown in red. */
  readonly isBad?: boolean;
}

const watchTableHeader = [
  "MEMBER",
  "ROLE",
  "BEHIND",
  "REVISION",
  "SIZE",
  "VERSION",
  "MACHINE",
  "ZONE",
  "HEALTH",
];

function formatMemberCells({ row, silent }: WatchedMember, behind: number | undefined): string[] {
  const { name, role, revision, dbSizeBytes, version, instanceId, zone, health } = row;
  const answers = silent === undefined;
  return [
    name,
    (answers ? role : null) ?? "-",
    String(behind ?? "-"),
    String(revision ?? "-"),
    dbSizeBytes === null ? "-" : formatByteSize(dbSizeBytes),
    version ?? "-",
    instanceId ?? "-",
    zone,
    answers ? health : `no answer since ${formatUtcTimeOfDay(silent.since)}: ${silent.why}`,
  ];
}

const minHealthColumnWidth = 20;

/** Draws the member table. If it is too wide, columns are dropped from the right, except HEALTH. */
function formatMemberLines(members: readonly WatchedMember[], columns: number): ScreenLine[] {
  const behind = computeRevisionLags(members);
  const rows = members.map((each) => formatMemberCells(each, behind.get(each.row.name)));
  const without = (count: number) => (cells: readonly string[]) => [
    ...cells.slice(0, watchTableHeader.length - 1 - count),
    ...cells.slice(-1),
  ];
  const drawn = (count: number) =>
    formatTable(without(count)(watchTableHeader), rows.map(without(count)));
  let dropped = 0;
  while (
    dropped < watchTableHeader.length - 2 &&
    (drawn(dropped).split("\n")[0] ?? "").length - "HEALTH".length + minHealthColumnWidth > columns
  ) {
    dropped += 1;
  }
  return drawn(dropped)
    .split("\n")
    .map((text, index) => {
      const member = members[index - 1];
      const isBad = member !== undefined && !isMemberHealthy(member);
      return { text, isBad };
    });
}

const isMemberHealthy = ({ row, silent }: WatchedMember): boolean =>
  silent === undefined && row.health === "healthy";

function formatAlarmLine({ raised, problem }: StatusScreenAlarms): ScreenLine {
  const but = problem === undefined ? "" : ` (cannot be read now: ${problem})`;
  if (raised === undefined) return { text: `alarms: ${problem ?? "asked"}` };
  if (raised.length === 0) return { text: `alarms: none raised${but}` };
  return { text: `alarms raised: ${raised.join(", ")}${but}`, isBad: true };
}

/** Renders the whole screen, cut to the terminal's rows and columns. */
export function renderWatchScreen(
  { members, alarms, next, membershipNotes = [] }: WatchedCluster,
  seen: { readonly changes: readonly StatusChange[]; readonly since: number; readonly now: number },
  { columns, rows }: { readonly columns: number; readonly rows: number },
): ScreenLine[] {
  const well = members.filter(isMemberHealthy).length;
  const notes = listStatusNotes(
    members.map(({ row }) => row),
    seen.now,
  );
  const news = seen.changes.filter(({ isFirst }) => !isFirst);
  // Let the terminal wrap this line: a truncated command could select another stack.
  const advice = { text: `next: ${next ?? ""} ` };
  const height = next === undefined ? rows : rows + 1 - Math.ceil(advice.text.length / columns);
  const above: ScreenLine[] = [
    {
      text: `${formatUtcTimeOfDay(seen.now)} UTC  ${well} of ${members.length} members healthy  Ctrl-C to quit`,
      isBad: well < members.length,
    },
    { text: "" },
    ...formatMemberLines(members, columns),
    { text: "" },
    ...(next === undefined ? [] : [advice]),
    ...membershipNotes.map((text) => ({ text, isBad: true })),
    formatAlarmLine(alarms),
    ...notes.map((text) => ({ text })),
    { text: "" },
    { text: `changes since ${formatUtcTimeOfDay(seen.since)}:${news.length === 0 ? " none" : ""}` },
  ];
  const room = Math.max(0, height - above.length);
  // `slice(-0)` would return the whole list.
  const latest = room === 0 ? [] : news.slice(-room);
  return [
    ...above,
    ...latest.map(({ at, text }) => ({ text: `${formatUtcTimeOfDay(at)}  ${text}` })),
  ]
    .slice(0, Math.max(0, height))
    .map((line) => (line === advice ? line : { ...line, text: line.text.slice(0, columns) }));
}
