/** Simulates an operator who grows, shrinks, fences and restores the cluster. */

import type { RollCallAttestation } from "../../scripts/agent/cluster/memberReports.ts";
import type { ClusterRecord, StoredGenerationSource } from "../../scripts/agent/cluster/record.ts";
import type { ResizeFacts, MemberListView } from "../../scripts/agent/decisions/rollout/resize.ts";
import { judgeRollCall } from "../../scripts/agent/decisions/recovery/quorumLoss.ts";
import { bucketKeys } from "../../components/contract/names/storage.ts";
import { Abandoned, leaderOf } from "./etcd.ts";
import { assembled, withLog } from "./logArchive.ts";
import { nameOf, writesOf } from "./log.ts";
import { changeMembers, readMembers } from "./requests.ts";
import { putRecord, readRecord, type Steps } from "./store.ts";
import type { Machine, Member, Program, World } from "./world.ts";

/** The operator's own connection to the bucket; as unreliable as a member's. */
const outside = (world: World): Member => {
  const [first] = world.members.values();
  if (first === undefined) {
    throw new Error("there are no members");
  }
  return { ...first, s3: true };
};

/** Makes the cluster have these members. */
export function* resize(world: World, desired: readonly string[]): Program {
  const who = outside(world);
  for (let round = 0; round < 60; round += 1) {
    try {
      const done = yield* resizeRound(world, who, desired);
      if (done) {
        return;
      }
    } catch (error) {
      if (!(error instanceof Abandoned)) {
        throw error;
      }
    }
    yield "resize: again";
  }
}

function* resizeRound(world: World, who: Member, desired: readonly string[]): Steps<boolean> {
  const view = yield* readRecord(world, who);
  if (view.kind !== "present") {
    return false;
  }
  const { record } = view;
  yield "resize: asks etcd";
  const facts = resizeFacts(world, record, desired);
  if (facts === undefined) {
    return false;
  }
  const step = world.rules.resizeStep(facts);
  world.say("resize", JSON.stringify(step));
  const { transitions } = world.rules;
  switch (step.kind) {
    case "done":
      return true;
    case "wait":
    case "refuse":
      return false;
    case "enter":
      yield* putRecord(world, who, transitions.withMemberEntered(record, step.member), view.etag);
      return false;
    case "leave":
      yield* putRecord(world, who, transitions.withMemberLeaving(record, step.name), view.etag);
      return false;
    case "drop":
      yield* putRecord(world, who, transitions.withMemberDropped(record, step.name), view.etag);
      return false;
    case "handOver": {
      yield "resize: hands leadership over";
      const leader = world.running().find(({ id }) => id === step.from);
      leader?.follow(leader.wal.term, undefined);
      return false;
    }
    case "remove": {
      yield "resize: removes";
      const through = world
        .running()
        .find((each) => each.id !== step.id && leaderOf(world, each) !== undefined);
      if (through !== undefined) {
        changeMembers(world, through, "remove", step.id);
      }
      return false;
    }
  }
}

function resizeFacts(
  world: World,
  record: ClusterRecord,
  names: readonly string[],
): ResizeFacts | undefined {
  const asked = world.running().find((each) => readMembers(world, each) !== undefined);
  const list = asked === undefined ? undefined : readMembers(world, asked);
  if (asked === undefined || list === undefined) {
    return undefined;
  }
  const members = [...list.voters, ...list.learners].map((id) => ({
    id,
    name: nameOf(id),
    isLearner: list.learners.includes(id),
  }));
  const leader = leaderOf(world, asked)?.id;
  const views = new Map<string, MemberListView>();
  const unhealthy = new Map<string, string>();
  for (const { id, name, isLearner } of members) {
    const etcd = world.running().find((each) => each.id === id);
    const seen = etcd === undefined ? undefined : readMembers(world, etcd);
    if (etcd === undefined || seen === undefined) {
      views.set(name, { failure: "does not answer" });
      if (!isLearner) {
        unhealthy.set(name, "does not answer");
      }
    } else {
      views.set(name, {
        clusterId: etcd.wal.clusterId,
        ids: [...seen.voters, ...seen.learners],
      });
    }
  }
  return {
    record,
    generation: asked.folder.marker?.generation ?? 0,
    desired: names.map((name) => {
      const member = world.members.get(name);
      return { name, address: member?.address ?? "", volumeId: rightVolume(world, member) };
    }),
    clusterId: asked.wal.clusterId,
    ...(leader === undefined ? {} : { leader }),
    members,
    views,
    unhealthy,
  };
}

/** The volume that an operator would name: the one in use, unless a copy was put in its place. */
function rightVolume(world: World, member: Member | undefined): string {
  const marker = member === undefined ? undefined : world.volumeOf(member).data?.marker;
  return marker?.volumeId ?? member?.volumeId ?? "";
}

/**
 * The operator's restore: every member of the roster has attested, or its machine is gone for good
 * and its volume detached; it then uses the best copy, or the one that the operator names.
 */
export function* restore(world: World): Program {
  const who = outside(world);
  try {
    const view = yield* readRecord(world, who);
    if (view.kind !== "present") {
      return;
    }
    let { record, etag } = view;
    if (record.phase === "open") {
      if (world.running().some((each) => readMembers(world, each) !== undefined)) {
        return;
      }
      const called = world.rules.transitions.withRollCallOpened(record);
      yield* putRecord(world, who, called, etag, { fenced: new Set(), chosen: false });
      const again = yield* readRecord(world, who);
      if (again.kind !== "present") {
        return;
      }
      ({ record, etag } = again);
    }
    for (let attempts = 0; attempts < 60; attempts += 1) {
      yield "restore: waits for attestations";
      if (attestations(world, record).length === record.roster.length) {
        break;
      }
    }
    const heard = attestations(world, record);
    const silent = record.roster.filter(({ name }) => !heard.some(({ member }) => member === name));
    const fenced = new Set<string>();
    for (const { name } of silent) {
      const member = world.members.get(name);
      if (member === undefined) {
        continue;
      }
      yield `restore: fences ${name}`;
      fenced.add(name);
      if (world.rules.order.fence) {
        member.fenced = true;
        if (member.machine !== undefined) {
          world.destroy(member.machine);
        }
      }
    }
    yield* restoreFrom(world, who, record, etag, fenced);
  } catch (error) {
    if (!(error instanceof Abandoned)) {
      throw error;
    }
  } finally {
    for (const member of world.members.values()) {
      member.fenced = false;
    }
  }
}

/**
 * `etcd-cluster restore --copy`: asks the members that answer to stop, fences the others, and
 * begins a generation from a backup.
 */
export function* goBack(world: World): Program {
  const who = outside(world);
  const backup = world.random.pick(world.backups);
  const planned = world.record;
  if (backup === undefined || planned === undefined) return;
  // The source is an object of its own, and was restored once.
  const content = world.contents.get(backup.sha256);
  if (content?.readable !== true) return;
  const source = { sha256: world.unique("sha"), rank: backup.rank };
  world.contents.set(source.sha256, content);
  const serves = world.running().some((each) => readMembers(world, each) !== undefined);
  const fenced = new Set<string>();
  let worker: Machine | undefined;
  for (const member of planned.roster.flatMap(({ name }) => world.members.get(name) ?? [])) {
    yield `restore: asks ${member.name} to stop`;
    if (member.machine === undefined || world.random.chance(0.1)) {
      member.fenced = true;
      fenced.add(member.name);
      if (member.machine !== undefined) world.destroy(member.machine);
    } else {
      worker = member.machine;
      worker.restoreRequest = { generation: planned.generation, command: world.operators[0] };
    }
  }
  try {
    for (let round = 0; worker !== undefined && round < 60; round += 1) {
      const view = yield* readRecord(world, who);
      if (view.kind !== "present") return;
      const { record, etag } = view;
      yield "restore: reads the attestations";
      const next = world.rules.switchStep(
        record,
        attestations(world, record),
        [...fenced],
        world.requestOn(worker),
      );
      if (next.kind === "refuse") return;
      if (next.kind === "callRoll") {
        const called = world.rules.transitions.withRollCallOpened(record);
        yield* putRecord(world, who, called, etag, { fenced, chosen: false });
      } else if (next.kind === "begin") {
        yield* begin(world, who, view, source, { fenced, chosen: true });
        const begun = world.record?.source;
        if (serves && begun?.kind === "snapshot" && begun.sha256 === source.sha256) {
          world.ledger.restoresWhileServing += 1;
        }
      }
    }
  } catch (error) {
    if (!(error instanceof Abandoned)) throw error;
  }
}

function attestations(world: World, record: ClusterRecord): RollCallAttestation[] {
  return record.roster.flatMap(({ name }) => {
    const found = world.bucket.get(bucketKeys.attestation(record.epoch, name))?.value;
    return found === undefined ? [] : [found as RollCallAttestation];
  });
}

function* restoreFrom(
  world: World,
  who: Member,
  record: ClusterRecord,
  etag: string,
  fenced: ReadonlySet<string>,
): Steps<void> {
  yield "restore: chooses";
  const heard = attestations(world, record);
  const unreadable = [...world.contents].flatMap(([sha256, { readable }]) =>
    readable ? [] : [sha256],
  );
  const backups = world.backups.filter(({ sha256 }) => !unreadable.includes(sha256));
  const named = world.random.chance(0.5) ? world.random.pick(backups) : undefined;
  if (named !== undefined) {
    // The operator chose this copy, and accepts the loss.
    const { sha256, rank } = named;
    yield* begin(world, who, { record, etag }, { sha256, rank }, { fenced, chosen: true });
    return;
  }
  const verdict = judgeRollCall(record, {
    reports: [],
    previous: [],
    stalledSeconds: 0,
    attestations: heard,
    backups: withLog(world, unreadable),
    unreadable,
  });
  if (verdict.kind !== "source" || verdict.copy === "new") {
    return;
  }
  const { source, holder, rank } = verdict.copy;
  let sha256: string;
  if (source.kind === "own") {
    const attested = heard.find((each) => each.member === holder);
    const volume = world.volumes.get(attested?.volumeId ?? "");
    const folder =
      source.folder === undefined
        ? volume?.data
        : volume?.aside.find(({ name }) => name === source.folder)?.folder;
    if (volume?.exists !== true || folder?.wal?.base === undefined || folder.damage !== undefined) {
      return;
    }
    sha256 = world.unique("sha");
    world.contents.set(sha256, { writes: writesOf(folder.wal), readable: true });
  } else if (source.kind === "new") {
    return;
  } else if (source.kind === "backup" && source.upTo !== undefined) {
    sha256 = world.unique("sha");
    world.contents.set(sha256, { ...assembled(world, source.backup), readable: true });
  } else {
    sha256 = source.kind === "backup" ? source.backup.sha256 : source.sha256;
  }
  yield* begin(world, who, { record, etag }, { sha256, rank }, { fenced, chosen: false });
}

function* begin(
  world: World,
  who: Member,
  { record, etag }: { readonly record: ClusterRecord; readonly etag: string },
  { sha256, rank }: Pick<StoredGenerationSource, "sha256" | "rank">,
  how: { readonly fenced: ReadonlySet<string>; readonly chosen: boolean },
): Steps<void> {
  const key = bucketKeys.source(sha256);
  world.bucket.put(key, sha256, "any");
  const heard = attestations(world, record);
  const next = world.rules.transitions.nextGeneration(record, heard, {
    key,
    sha256,
    rank,
    bump: 1,
  });
  yield* putRecord(world, who, next, etag, how);
}

/**
 * Finishes an interrupted change of the roster, as `etcd-agent resize` would when it runs again.
 */
export function* settle(world: World): Program {
  const { record } = world;
  const desired = record?.roster.filter(({ leaving }) => leaving !== true) ?? [];
  yield* resize(
    world,
    desired.map(({ name }) => name),
  );
}
