/** The older scripts never prompt: a flag such as `--apply` confirms. */

import type { OperatorConfirmation } from "../../cli/stack/confirmation.ts";

/** Confirms if the flag was given, and otherwise prints the dry-run message. */
export function confirmByFlag(isGiven: boolean, dryRunMessage = ""): OperatorConfirmation {
  return {
    isPossible: isGiven,
    isInteractive: false,
    check: (): void => undefined,
    ask(): Promise<boolean> {
      if (!isGiven) process.stdout.write(dryRunMessage);
      return Promise.resolve(isGiven);
    },
  };
}
