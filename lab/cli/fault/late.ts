/** Faults of the network: delay and packet loss. */

import { fileURLToPath } from "node:url";
import { labMarks } from "../../host/marks.ts";
import { lasting } from "./inside.ts";
import { labMachines, type Member } from "./members.ts";

/** The delay of packets, and how many of a hundred are lost. */
export interface Lateness {
  readonly milliseconds: number;
  readonly lost: number;
}

/** Delays packets between some members and those addresses that are not theirs, and loses some; returns how to end it. */
export async function delay(
  members: readonly Member[],
  addresses: readonly string[],
  lateness: Lateness,
): Promise<() => Promise<void>> {
  const own = members.map(({ address }) => address);
  const others = addresses.filter((address) => !own.includes(address));
  const vpcId = (await labMachines()).find(({ address }) => address === own[0])?.vpcId;
  if (vpcId === undefined || others.length === 0) {
    throw new Error("a slow network needs a member with a machine, and others");
  }
  return delayPackets(`${labMarks().prefix}${vpcId}`, own, others, lateness);
}

/** The same for addresses whose packets pass through a router, by the name of its network namespace. */
export function delayPackets(
  router: string,
  some: readonly string[],
  others: readonly string[],
  { milliseconds, lost }: Lateness,
): Promise<() => Promise<void>> {
  return lasting("nsenter", [
    `--net=/run/netns/${router}`,
    "python3",
    fileURLToPath(new URL("late.py", import.meta.url)),
    String(milliseconds),
    String(lost),
    some.join(),
    others.join(),
  ]);
}
