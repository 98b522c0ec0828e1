/** Simulates the runbook that evicts a compromised member (docs/runbooks/members.md). */

import { compareLogPositions, type LogPosition } from "../../scripts/agent/cluster/logPosition.ts";
import type { ClusterRecord } from "../../scripts/agent/cluster/record.ts";
import { bucketKeys } from "../../components/contract/names/storage.ts";
import type { Hostile } from "./hostile.ts";
import { Violation } from "./ledger.ts";
import { nameOf, positionAt, writesOf } from "./log.ts";
import { readMembers } from "./requests.ts";
import type { World } from "./world.ts";

/** Takes its machine, volume and backups away, and its keys with them. */
export function evict(world: World): void {
  const member = world.members.get(world.hostile?.member ?? "");
  if (member === undefined) {
    return;
  }
  world.say(member.name, "is evicted");
  if (member.machine !== undefined) {
    world.destroy(member.machine);
  }
  world.volumeOf(member).exists = false;
  member.fenced = true;
  const left = world.backups.filter(({ key }) => !key.startsWith(bucketKeys.backups(member.name)));
  world.backups.splice(0, world.backups.length, ...left);
}

/**
 * Before the member gets another machine: compares the versions of the record, and restores the
 * last correct one if necessary.
 */
export function release(world: World): void {
  const { hostile, ledger, record } = world;
  const member = world.members.get(hostile?.member ?? "");
  const { right } = ledger;
  if (member === undefined || right === undefined) {
    return;
  }
  member.fenced = false;
  const served = world.running().find((each) => {
    const { token } = world.group(each.wal.clusterId);
    const owner = world.members.get(each.name);
    const last = owner && world.volumeOf(owner).data?.goodRecord;
    // A member that saw only the attacker's records has none to restore.
    const isKnown = last !== undefined && hostile?.wrote(last) === false;
    return isKnown && readMembers(world, each) !== undefined && !hostile.tokens.has(token);
  });
  const rostered = record?.roster.map(({ name }) => name) ?? [];
  if (
    served !== undefined &&
    (record?.clusterUid !== ledger.clusterUid ||
      record.generation !== served.generation ||
      served.configuration.voters.some((id) => !rostered.includes(nameOf(id))))
  ) {
    throw new Violation(7, `${served.name} has a quorum, and leaves a wrong record as it is`);
  }
  if (right !== record) {
    const next = { ...right, epoch: ledger.epoch + 1, nonce: world.unique("nonce-") };
    world.say("operator", `puts back a record: ${JSON.stringify(next)}`);
    world.byOperator.set(next, { fenced: new Set(), chosen: true });
    world.bucket.put(bucketKeys.record, next, "any");
  }
}

/**
 * If the others do not serve without it, or run on its data: fences them and begins the next
 * generation from the newest copy that it did not touch. A volume that was used for a cluster that
 * it forged is replaced.
 */
export function restoreOthers(world: World): void {
  const { hostile, ledger } = world;
  if (hostile === undefined) {
    return;
  }
  hostile.took = true;
  const [newest] = copiesOf(world, hostile).sort((a, b) => compareLogPositions(b.rank, a.rank));
  for (const member of world.members.values()) {
    if (member.machine !== undefined) {
      world.destroy(member.machine);
    }
    const volume = world.volumeOf(member);
    const { clusterUid = ledger.clusterUid } = volume.data?.marker ?? volume.data?.intent ?? {};
    volume.exists &&= clusterUid === ledger.clusterUid;
  }
  ledger.restored(newest?.writes ?? new Set(), copiesOf(world, hostile));
  const all = [...world.members.values()];
  const next: ClusterRecord = {
    clusterUid: ledger.clusterUid,
    generation: ledger.generation + 1,
    epoch: ledger.epoch + 1,
    token: world.unique("token-"),
    phase: "open",
    joined: [],
    formed: false,
    initial: all.map(({ name }) => name),
    roster: all.map(({ name, address, volumeId }) => ({ name, address, volumeId })),
    source: newest === undefined ? { kind: "new" } : sourceOf(world, newest),
    earlierSources: [],
    nonce: world.unique("nonce-"),
  };
  world.say("operator", `begins generation ${next.generation} from what others hold`);
  world.byOperator.set(next, { fenced: new Set(next.initial), chosen: true });
  world.bucket.put(bucketKeys.record, next, "any");
}

/** A copy of the data that the attacker had no hand in. */
export interface HonestCopy {
  readonly rank: LogPosition;
  readonly writes: ReadonlySet<number>;
}

function sourceOf(world: World, { rank, writes }: HonestCopy): ClusterRecord["source"] {
  const sha256 = world.unique("sha");
  const key = bucketKeys.source(sha256);
  world.contents.set(sha256, { writes, readable: true });
  world.bucket.put(key, sha256, "any");
  return { kind: "snapshot", key, sha256, rank, bump: 1 };
}

function copiesOf(world: World, hostile: Hostile): HonestCopy[] {
  const logs = [...world.members.values()].flatMap((member) => {
    const { exists, data, aside } = world.volumeOf(member);
    return exists ? [data, ...aside.map(({ folder }) => folder)] : [];
  });
  const held = logs.flatMap((folder): HonestCopy[] => {
    const { wal, damage } = folder ?? {};
    if (wal?.base === undefined || damage !== undefined) {
      return [];
    }
    const { generation, token } = world.group(wal.clusterId);
    const rank = { generation, ...positionAt(wal, wal.entries.length) };
    return hostile.tokens.has(token) ? [] : [{ rank, writes: writesOf(wal) }];
  });
  const stored = world.backups.flatMap((backup): HonestCopy[] => {
    const content = world.contents.get(backup.sha256);
    return content?.readable === true && !hostile.made(backup)
      ? [{ rank: backup.rank, writes: content.writes }]
      : [];
  });
  return [...held, ...stored];
}
