/** Says when the members' root-disk watches cannot read each other's heartbeats. */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";

interface WatchFacts extends Pick<AgentResponse<"status">, "rootDiskWatch"> {
  readonly name: string;
  readonly health: string;
}

/**
 * Names a peer only if it is healthy and says that it listens. One that is down, or that runs a
 * release without the port, is unreachable too, but not because of a firewall.
 */
export function listRootDiskWatchNotes(rows: readonly WatchFacts[]): string[] {
  const port = tcpPorts.heartbeat;
  const healthy = rows.filter(({ health }) => health === "healthy");
  const listeners = healthy.filter(({ rootDiskWatch }) => rootDiskWatch?.isListening === true);
  return healthy.flatMap(({ name, rootDiskWatch }) => {
    if (rootDiskWatch === undefined) return [];
    if (!rootDiskWatch.isListening) {
      return `${name}: its root-disk watch does not listen on port ${port}, so a machine whose root disk hangs may not reset: run \`systemctl status etcd-root-disk\` there`;
    }
    const blocked = listeners
      .map((peer) => peer.name)
      .filter((peer) => rootDiskWatch.unreachableMembers.includes(peer));
    return blocked.length === 0
      ? []
      : `${name} cannot reach port ${port} of ${blocked.join(", ")}, so it may not reset if its root disk hangs: allow that port between members in network ACLs and firewalls; \`pulumi up --refresh\` restores the cluster's own rules`;
  });
}
