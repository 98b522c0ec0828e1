/** Chooses the region of the scripts' AWS calls. */

/**
 * Sends all AWS calls to the region of a zone, such as `eu-central-1a`, whatever the shell says: a cluster in another region may have members and
 * groups of the same names.
 */
export function useRegionOf(zone: string): void {
  const region = /^[a-z]+(-[a-z]+)+-\d+/.exec(zone)?.[0];
  if (region === undefined) throw new Error(`${zone} is not the name of an availability zone`);
  process.env["AWS_REGION"] = region;
}
