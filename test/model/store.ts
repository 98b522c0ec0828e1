/**
 * An agent's calls to the bucket: any call may fail, and a failed put may still take effect, now or
 * later.
 */

import type {
  ClusterRecord,
  ClusterRecordContent,
  RecordReadResult,
  StartingMember,
} from "../../scripts/agent/cluster/record.ts";
import { bucketKeys } from "../../components/contract/names/storage.ts";
import type { Condition } from "./bucket.ts";
import { Abandoned } from "./etcd.ts";
import { readMembers } from "./requests.ts";
import type { Machine, Member, World } from "./world.ts";

/** A step by step program with a result. */
export type Steps<T> = Generator<string, T, void>;

function lossy(world: World): number {
  return world.chaos ? world.scenario.s3Lossy : 0;
}

/** Reads an object. */
export function* read(world: World, member: Member, key: string): Steps<unknown> {
  yield `reads ${key}`;
  if (!member.s3 || world.random.chance(lossy(world) / 2)) {
    throw new Abandoned("S3 does not answer");
  }
  return world.bucket.get(key)?.value;
}

/** Puts an object. After an error the outcome is unknown. */
export function* put(
  world: World,
  member: Member,
  key: string,
  value: unknown,
  condition: Condition,
): Steps<"done" | "refused"> {
  yield `puts ${key}`;
  if (!member.s3) {
    throw new Abandoned("S3 does not answer");
  }
  const { random } = world;
  if (random.chance(lossy(world))) {
    const fate = random.int(3);
    if (fate === 0) {
      world.bucket.put(key, value, condition);
    } else if (fate === 1) {
      world.bucket.late.push({ key, value, condition });
    }
    throw new Abandoned("S3 does not say what became of a put");
  }
  return world.bucket.put(key, value, condition);
}

/** Reads the cluster record; a failure is a result too. */
export function* readRecord(world: World, member: Member): Steps<RecordReadResult> {
  yield "reads the record";
  if (!member.s3 || world.random.chance(lossy(world) / 2)) {
    return { kind: "unreachable", reason: "S3 does not answer" };
  }
  const stored = world.bucket.get(bucketKeys.record);
  if (stored === undefined) {
    return { kind: "absent" };
  }
  const { value, etag } = stored;
  return typeof value === "string"
    ? { kind: "unreachable", reason: "it is no record", etag }
    : { kind: "present", record: value as ClusterRecord, etag };
}

/** Puts the record on the condition of the version that was read. */
export function* putRecord(
  world: World,
  member: Member,
  content: ClusterRecordContent,
  etag: string | undefined,
  operator?: { readonly fenced: ReadonlySet<string>; readonly chosen: boolean },
): Steps<"done" | "refused"> {
  const value: ClusterRecord = { ...content, nonce: world.unique("nonce-") };
  if (operator !== undefined) {
    world.byOperator.set(value, operator);
  }
  const condition: Condition = !world.rules.order.conditional
    ? "any"
    : etag === undefined
      ? "absent"
      : { etag };
  return yield* put(world, member, bucketKeys.record, value, condition);
}

/** Changes the record, derived again after each conflict. */
function* changeRecord(
  world: World,
  member: Member,
  change: (record: ClusterRecord) => ClusterRecordContent | undefined,
): Steps<ClusterRecord> {
  for (let attempt = 0; attempt < 5; attempt += 1) {
    const view = yield* readRecord(world, member);
    if (view.kind !== "present") {
      throw new Abandoned("the record cannot be read");
    }
    const next = change(view.record);
    if (next === undefined) {
      return view.record;
    }
    yield* putRecord(world, member, next, view.etag);
  }
  throw new Abandoned("the record was changed by others again and again");
}

/** Puts a member into `joined`, for as long as the generation is the same and open. */
export function* join(
  world: World,
  member: Member,
  starting: StartingMember,
  generation: number,
): Steps<ClusterRecord> {
  return yield* changeRecord(world, member, (record) => {
    if (record.generation !== generation || record.phase !== "open") {
      throw new Abandoned("the record has moved on");
    }
    const entry = record.roster.find(({ name }) => name === starting.name);
    return record.joined.includes(starting.name) &&
      entry?.volumeId === starting.volumeId &&
      entry.used === true
      ? undefined
      : world.rules.transitions.withMemberJoined(record, starting);
  });
}

/**
 * Whether a member may upload data of a generation now: its etcd has a quorum. Here it also does
 * without one while the record is open at that generation: no promise may depend on that.
 */
export function mayUpload(world: World, { etcd }: Machine, generation: number): boolean {
  const { record, rules } = world;
  const isOpen = record?.generation === generation && record.phase === "open";
  const hasQuorum = etcd !== undefined && readMembers(world, etcd) !== undefined;
  return isOpen || (rules.order.quorumCounts && hasQuorum);
}
