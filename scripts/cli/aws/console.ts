/** Reads the state and console output of an instance that cannot be reached by SSH. */

import { DescribeInstancesCommand, EC2Client, GetConsoleOutputCommand } from "@aws-sdk/client-ec2";
import { sanitizeToOneLine } from "../terminal/untrustedText.ts";
import { getAwsClientConfig } from "./credentials.ts";

export interface InstanceBootStatus {
  /** The EC2 instance state, such as `pending`, `running` or `stopped`. */
  readonly state?: string | undefined;
  readonly launchedAt?: Date | undefined;
  /** What the boot script is waiting for, if sshd has not started yet. */
  readonly boot?: string | undefined;
}

/**
 * Finds the last boot message in an instance's console output; undefined once the boot is complete.
 */
export function parseBootProgress(console: string): string | undefined {
  const last = [...console.matchAll(/== boot: (.*?)(?: \(\d+ s\))?\r?$/gm)]
    .map(([, line = ""]) => line)
    .findLast((line) => !/^(not done; retrying|gave up: |member \S+ of )/.test(line));
  return last === undefined || last === "the agent takes over"
    ? undefined
    : sanitizeToOneLine(last);
}

/** The boot's messages among an instance's latest console output, which EC2 keeps. */
export async function readBootMessages(instanceId: string): Promise<string[]> {
  const lines = (await readConsoleOutput(instanceId)).match(/== boot: .*/g) ?? [];
  return lines.map(sanitizeToOneLine);
}

async function readConsoleOutput(InstanceId: string): Promise<string> {
  const { Output = "" } = await new EC2Client(getAwsClientConfig("quick")).send(
    new GetConsoleOutputCommand({ InstanceId, Latest: true }),
    { abortSignal: AbortSignal.timeout(5000) },
  );
  return Buffer.from(Output, "base64").toString();
}

/** Fields that the operator's credentials may not read are left undefined. */
export async function readInstanceBootStatus(instanceId: string): Promise<InstanceBootStatus> {
  const client = new EC2Client(getAwsClientConfig("quick"));
  const limit = { abortSignal: AbortSignal.timeout(5000) };
  const [described, output] = await Promise.all([
    client
      .send(new DescribeInstancesCommand({ InstanceIds: [instanceId] }), limit)
      .catch(() => undefined),
    readConsoleOutput(instanceId).catch(() => ""),
  ]);
  const instance = described?.Reservations?.[0]?.Instances?.[0];
  return {
    state: instance?.State?.Name,
    launchedAt: instance?.LaunchTime,
    boot: parseBootProgress(output),
  };
}
