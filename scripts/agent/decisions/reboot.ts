/** Decides whether a member that needs a reboot asks for its turn now. */

/** What is known when an update has asked for a reboot. */
export interface RebootFacts {
  /** The setting `rebootForUpdates`. */
  readonly isAllowed: boolean;
  readonly isLeader: boolean;
  /** Seconds since the update asked. */
  readonly seconds: number;
  /** Other members that need a reboot too. */
  readonly others: readonly string[];
}

/** Every member looks once a minute, so by then all have said that they need one. */
const leaderSeconds = 90;

/** What the reboot waits for; undefined if only for the member's turn. The leader goes last, so that leadership moves once. */
export function rebootWaitsFor({
  isAllowed,
  isLeader,
  seconds,
  others,
}: RebootFacts): string | undefined {
  if (!isAllowed) return "the setting rebootForUpdates";
  if (!isLeader) return undefined;
  if (others.length > 0) return `the reboot of ${others.join(", ")}`;
  return seconds < leaderSeconds ? "the other members, which go first" : undefined;
}
