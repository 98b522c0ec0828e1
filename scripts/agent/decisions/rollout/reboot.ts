/** Decides whether a member that needs a reboot asks for its turn now. */

/** What is known when an OS update requires a reboot. */
export interface RebootFacts {
  /** The setting `rebootForUpdates`. */
  readonly isAllowed: boolean;
  readonly isLeader: boolean;
  /** Seconds since the OS update requested the reboot, or since the window opened if later. */
  readonly seconds: number;
  /** Other members that need a reboot too. */
  readonly others: readonly string[];
}

/**
 * Members check for a pending reboot once a minute, so after this long all have announced theirs.
 */
const leaderRebootDelaySeconds = 90;

/**
 * What must happen before this member requests its turn to reboot; undefined if nothing. The leader
 * reboots last, so that leadership moves only once.
 */
export function findRebootBlocker({
  isAllowed,
  isLeader,
  seconds,
  others,
}: RebootFacts): string | undefined {
  if (!isAllowed) return "the setting rebootForUpdates";
  if (!isLeader) return undefined;
  if (others.length > 0) return `the reboot of ${others.join(", ")}`;
  return seconds < leaderRebootDelaySeconds ? "the other members, which go first" : undefined;
}
