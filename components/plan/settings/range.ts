/** Checks that a number is within its limits. */

import type { Problem } from "../../contract/problems.ts";

/** A number within limits. */
interface Range {
  readonly path: string;
  readonly value: number;
  readonly least: number;
  readonly most: number;
  /** The step between valid values; 1 when absent. */
  readonly step?: number;
  readonly what: string;
}

/** The problem of a number that is outside its limits, or between two steps. */
export function range({ path, value, least, most, what, step = 1 }: Range): Problem[] {
  return Number.isSafeInteger(value / step) && value >= least && value <= most
    ? []
    : [
        {
          path,
          value,
          rule: `${what} is a ${step === 1 ? "whole number" : `multiple of ${step}`} from ${least} to ${most}`,
          remedy: `choose one in that range`,
        },
      ];
}
