/** A machine's serial console. */

import type { Rules } from "../rule.ts";
import { ec2Answer } from "../xml.ts";

/** EC2 keeps this much of it. */
const mostBytes = 64 * 1024;

/** `outputOf` gives what a machine has written there. */
export function consoleRules(outputOf: (instanceId: string) => Promise<string>): Rules {
  return {
    "ec2:GetConsoleOutput": {
      instead: async ({ params, region }, { records }) => {
        const instanceId = params.text("InstanceId") ?? "";
        // Throws for an id that does not exist.
        await records.ec2(region).describeInstances({ InstanceIds: [instanceId] });
        // Without `Latest`, EC2 shows what it saved some minutes after the last change of state.
        const text = params.text("Latest") === "true" ? await outputOf(instanceId) : "";
        const output = Buffer.from(text.replaceAll("\n", "\r\n"))
          .subarray(-mostBytes)
          .toString("base64");
        return ec2Answer("GetConsoleOutput", { instanceId, timestamp: new Date(), output });
      },
    },
  };
}
