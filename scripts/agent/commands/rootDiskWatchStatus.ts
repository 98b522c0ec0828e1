/** Probes the ports of the root-disk watch, for its part of `status`. */

import { existsSync } from "node:fs";

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { paths } from "../adapters/os/paths.ts";
import { isPortOpen } from "../adapters/os/tcpPort.ts";

type StatusAnswer = AgentResponse<"status">;

/** Linux repeats a lost SYN after a second. */
const connectTimeoutMs = 1500;

export async function probeHeartbeatPorts(
  ownAddress: string,
  members: StatusAnswer["etcdMembers"] = [],
): Promise<StatusAnswer["rootDiskWatch"]> {
  if (!existsSync(paths.rootDiskWatchStarted)) return undefined;
  const isOpen = (address: string): Promise<boolean> =>
    isPortOpen(address, tcpPorts.heartbeat, connectTimeoutMs);
  const peers = members.flatMap(({ name, peerUrls: [url = ""], isLearner }) => {
    const address = URL.parse(url)?.hostname;
    return isLearner || address === undefined || address === ownAddress ? [] : { name, address };
  });
  const [isListening, ...reached] = await Promise.all([
    isOpen(ownAddress),
    ...peers.map(({ address }) => isOpen(address)),
  ]);
  const unreachableMembers = peers.filter((_, at) => reached[at] !== true).map(({ name }) => name);
  return { isListening, unreachableMembers };
}
