/** The format of the records that one Pulumi run leaves in the stack's state for the next. */

/** The `version` of the records that this release writes. Earlier releases wrote none. */
export const runRecordVersion = 1;

/** Pulumi's marker for a value that is not known. */
export const unknownValueMarker = "04da6b54-80e4-46f7-96ec-b56ff0331ba9";

/**
 * Whether an earlier release has stored an unknown value in a record. Where the whole record was
 * unknown, it has one key for each character of the marker.
 */
export function isGarbledRecord(outputs: object): boolean {
  return "0" in outputs || JSON.stringify(outputs).includes(unknownValueMarker);
}

/** Ends the name of the `Stash` that changes only in a run that applies new settings. */
export const appliedStashSuffix = "-applied";
