/** Finds elections in etcd's logs. */

/**
 * When a leader was elected after a moment, in seconds since 1970, by the journal of a member's etcd (`--output=short-unix`); undefined
 * when none was. Pure.
 */
export function electedAfter(moment: number, journal: string): number | undefined {
  const times = journal
    .split("\n")
    .filter((line) => / elected leader [0-9a-f]+ at term /.test(line))
    .map((line) => Number(line.split(" ")[0]))
    .filter((time) => time > moment);
  return times.length === 0 ? undefined : Math.min(...times);
}
