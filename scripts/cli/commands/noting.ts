/** Notes an operator's command among the cluster's events. */

import { bucketOf, onceRead, type Stack } from "../stack/outputs.ts";
import { tell } from "../terminal/output.ts";

/** The command neither waits for this nor depends on it. */
export function noteWhenItBegins(command: string): void {
  onceRead((stack) => void note(stack, command));
}

async function note(stack: Stack, command: string): Promise<void> {
  try {
    await (await import("../aws/events.ts")).noteCommand(bucketOf(stack), command);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    tell(`this command will be missing from \`etcd-cluster events\`: ${reason}`);
  }
}
