/** etcd's client. */

import { tcpPorts } from "../../../components/contract/names/ports.ts";
import { buildPeerUrl, type MemberListEntry } from "../../../scripts/agent/cluster/memberList.ts";
import { acting, done, gone } from "../coroutines.ts";
import { reachable } from "../gather.ts";
import { nameOf, urlOf, type Change, type Configuration } from "../log.ts";
import { changeMembers, readMembers, refused } from "../requests.ts";
import type { Etcd } from "../etcd.ts";
import type { Steps } from "../store.ts";
import type { World } from "../world.ts";

interface Endpoint {
  members(): Promise<readonly MemberListEntry[]>;
  remove(id: string): Promise<void>;
  addLearner(url: string): Promise<string>;
  promote(id: string): Promise<void>;
  raiseCorrupt(memberId: string): Promise<void>;
}

export const readAgentTls = (): Promise<undefined> => done(undefined);

export async function withEtcdClient<T>(
  address: string,
  _deadlineMs: number,
  ask: (endpoint: Endpoint) => Promise<T>,
): Promise<T> {
  const { world, machine } = acting();
  const etcd = reachable(world, machine).find(
    ({ name }) => world.members.get(name)?.address === address,
  );
  if (etcd === undefined) {
    throw new Error(`${address} does not answer`);
  }
  const change = (kind: Change, id: string): Promise<void> => gone(changed(world, etcd, kind, id));
  return ask({
    members: () => gone(listed(world, etcd)),
    remove: (id) => change("remove", id),
    promote: (id) => change("promote", id),
    raiseCorrupt: (memberId) => {
      world.rot.alarms.push({ kind: "Corrupt", memberId });
      return done(undefined);
    },
    addLearner: async (url) => {
      const id = world.unique(`${memberAt(world, url)}.n`);
      await change("addLearner", id);
      return id;
    },
  });
}

/** The owner of a peer address. */
export function memberAt(world: World, url: string): string {
  const owner = [...world.members.values()].find(({ address }) => buildPeerUrl(address) === url);
  return owner?.name ?? url;
}

function* listed(world: World, etcd: Etcd): Steps<readonly MemberListEntry[]> {
  yield "lists the members";
  const list = readMembers(world, etcd);
  if (list === undefined) {
    throw refused("request timed out");
  }
  return membersOf(world, list);
}

/** etcd's list as its client has it. */
export function membersOf(world: World, list: Configuration): readonly MemberListEntry[] {
  return [...list.voters, ...list.learners].map((id) => ({
    id,
    name: list.silent.includes(id) ? "" : nameOf(id),
    peerUrls: [`https://${world.members.get(urlOf(list, id))?.address ?? ""}:${tcpPorts.peer}`],
    isLearner: list.learners.includes(id),
  }));
}

/** etcd answers when it has applied the change. */
function* changed(world: World, etcd: Etcd, kind: Change, id: string): Steps<void> {
  yield `asks for: ${kind} ${id}`;
  const entry = changeMembers(world, etcd, kind, id);
  for (let attempts = 0; attempts < 12; attempts += 1) {
    yield "waits for etcd to apply it";
    if (etcd.commit > 0 && etcd.wal.entries.lastIndexOf(entry, etcd.commit - 1) >= 0) {
      return;
    }
  }
  throw refused("request timed out");
}
