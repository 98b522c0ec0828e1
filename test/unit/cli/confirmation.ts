/** Stands in for the operator's confirmation, in tests that call a command's function. */

import type { OperatorConfirmation } from "../../../scripts/cli/stack/confirmation.ts";

/** Acts as if `--confirm` had been given with the right name, or left out. It never prompts. */
export function confirmByFlag(isGiven: boolean): OperatorConfirmation {
  return {
    isPossible: isGiven,
    isInteractive: false,
    check: () => undefined,
    ask: () => Promise.resolve(isGiven),
  };
}
