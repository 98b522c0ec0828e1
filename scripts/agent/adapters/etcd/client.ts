/**
 * The only file that uses the etcd client library. By default the library has no deadline, repeats
 * failed calls three times (writes too), and avoids a host for five seconds after three failures.
 * Here every call has a deadline and is made once.
 */

import { readFile, realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { noop } from "cockatiel";
import {
  Etcd3,
  EtcdPermissionDeniedError,
  EtcdRoleExistsError,
  EtcdUserNotFoundError,
  type ICallable,
  type ICompare,
  type IHashKVResponse,
  type IKeyValue,
} from "etcd3";

import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import type {
  EtcdAlarm,
  HashKvResult,
  MemberListEntry,
  MemberList,
  MemberStatus,
} from "../../cluster/memberList.ts";
import { describeError } from "../os/log.ts";
import { paths } from "../os/paths.ts";
import { chooseDialAddress } from "./loopback.ts";

/**
 * Replaces etcd's "permission denied": the agent always has the permissions that it needs, unless
 * they were removed by hand.
 */
export const accessDeniedMessage =
  "etcd's access control was changed by hand and now refuses the agent, which can take no backup and repair nothing: run `etcdctl auth disable` as a user with the role root; to use access control, set accessControl in the stack";

/** etcd answers an administrative call with "user not found" if the agent's user was deleted. */
export const isAccessDenied = (error: unknown): boolean =>
  error instanceof EtcdPermissionDeniedError || error instanceof EtcdUserNotFoundError;

export const isDuplicateRole = (error: unknown): boolean => error instanceof EtcdRoleExistsError;

export interface ClientTls {
  readonly ca: Buffer;
  readonly certificate: Buffer;
  readonly key: Buffer;
}

/** The agent's own client certificate, read again each time because it may have changed. */
export async function readAgentTls(): Promise<ClientTls> {
  const { clientCa, agentCertificate, agentKey } = paths.pkiFiles;
  // Resolve the symlink once, so that all three files come from the same set of certificates.
  const folder = await realpath(dirname(clientCa));
  const read = (file: string): Promise<Buffer> => readFile(join(folder, basename(file)));
  const [ca, certificate, key] = await Promise.all([
    read(clientCa),
    read(agentCertificate),
    read(agentKey),
  ]);
  return { ca, certificate, key };
}

/**
 * Calls one member through its own endpoint, and closes the connection afterwards.
 * @param deadlineMs milliseconds for each call
 * @param tls the caller's certificate; the agent's when absent
 */
export async function withEtcdClient<T>(
  address: string,
  deadlineMs: number,
  action: (endpoint: EtcdEndpoint) => Promise<T>,
  tls?: ClientTls,
): Promise<T> {
  const endpoint = new EtcdEndpoint(address, tls ?? (await readAgentTls()), deadlineMs);
  try {
    return await action(endpoint);
  } catch (error) {
    throw isAccessDenied(error) ? new Error(accessDeniedMessage, { cause: error }) : error;
  } finally {
    endpoint.close();
  }
}

/** Why a member did not answer a call. */
export interface CallFailure {
  readonly failure: string;
}

/**
 * Calls several members at the same time. The answers are by name; a member that does not answer
 * has the reason instead.
 */
export async function collectMemberAnswers<T>(
  calls: readonly (readonly [name: string, answer: Promise<T>])[],
): Promise<Map<string, T | CallFailure>> {
  return new Map(
    await Promise.all(
      calls.map(async ([name, answer]): Promise<[string, T | CallFailure]> => {
        try {
          return [name, await answer];
        } catch (error) {
          return [name, { failure: describeError(error) }];
        }
      }),
    ),
  );
}

/** A zero byte as both key and range end selects all keys. */
const allKeysBound = Buffer.of(0);

const toHexId = (id: string): string => BigInt(id).toString(16);
const toDecimalId = (id: string): string => BigInt(`0x${id}`).toString();

function buildLeaseComparison(key: string, lease: string): ICompare {
  return { key: Buffer.from(key), target: "Lease", result: "Equal", lease };
}

type SnapshotStream = AsyncIterable<{ blob: Buffer }> & { cancel: () => void };

/** A client of one etcd member. */
export class EtcdEndpoint {
  readonly #client: Etcd3;
  readonly #deadlineMs: number;

  /** @param host the address to dial; pass `address` to reach even the local etcd as a client would */
  constructor(
    address: string,
    tls: ClientTls,
    deadlineMs: number,
    host = chooseDialAddress(address),
  ) {
    this.#deadlineMs = deadlineMs;
    this.#client = new Etcd3({
      hosts: `https://${host}:${tcpPorts.client}`,
      credentials: { rootCertificate: tls.ca, privateKey: tls.key, certChain: tls.certificate },
      faultHandling: { global: noop, host: () => noop },
      grpcOptions: {
        "grpc.initial_reconnect_backoff_ms": 100,
        "grpc.max_reconnect_backoff_ms": 1000,
        // End a long call, such as a hash, when the member's machine has died.
        "grpc.keepalive_time_ms": 30_000,
      },
    });
  }

  #bounded(milliseconds = this.#deadlineMs) {
    return { deadline: Date.now() + milliseconds };
  }

  /** The member's status, from this member alone, with or without a quorum. */
  async status(milliseconds?: number): Promise<MemberStatus> {
    const status = await this.#client.maintenance.status(this.#bounded(milliseconds));
    return {
      id: toHexId(status.header.member_id),
      clusterId: toHexId(status.header.cluster_id),
      version: status.version,
      leader: status.leader === "0" ? undefined : toHexId(status.leader),
      isLearner: status.isLearner,
      raftTerm: BigInt(status.raftTerm),
      raftIndex: BigInt(status.raftIndex),
      raftAppliedIndex: BigInt(status.raftAppliedIndex),
      revision: BigInt(status.header.revision),
      dbSizeBytes: Number(status.dbSize),
      dbInUseBytes: Number(status.dbSizeInUse),
      errors: status.errors,
    };
  }

  /** The member list, confirmed by a quorum. */
  async members(): Promise<readonly MemberListEntry[]> {
    return (await this.memberList()).members;
  }

  /**
   * The member list, confirmed by a quorum, with the cluster's id. Works even while alarms are
   * raised. Unless `linearizable`, it is this member's own list, which may be outdated.
   */
  async memberList({
    linearizable = true,
    milliseconds = this.#deadlineMs,
  } = {}): Promise<MemberList> {
    const list = await this.#client.cluster.memberList(
      { linearizable },
      this.#bounded(milliseconds),
    );
    return {
      clusterId: toHexId(list.header.cluster_id),
      members: list.members.map(({ ID, name, peerURLs, isLearner }) => ({
        id: toHexId(ID),
        name,
        peerUrls: peerURLs,
        isLearner,
      })),
    };
  }

  async alarms(): Promise<EtcdAlarm[]> {
    const answer = await this.#client.maintenance.alarm({ action: "Get" }, this.#bounded());
    return answer.alarms.map(({ memberID, alarm }) => ({
      memberId: toHexId(memberID),
      kind: alarm,
    }));
  }

  async disarm({ memberId, kind }: EtcdAlarm): Promise<void> {
    await this.#client.maintenance.alarm(
      { action: "Deactivate", memberID: toDecimalId(memberId), alarm: kind as "Corrupt" },
      this.#bounded(),
    );
  }

  /** Raises the CORRUPT alarm for a member. It stops writes; etcd may still answer reads. */
  async raiseCorrupt(memberId: string): Promise<void> {
    await this.#client.maintenance.alarm(
      { action: "Activate", memberID: toDecimalId(memberId), alarm: "Corrupt" },
      this.#bounded(),
    );
  }

  /**
   * Hash of the keys up to a revision, on this member.
   *
   * @param isNewest whether the member was just at this revision. An idle cluster is compacted up to
   * it, and etcd would return the hash from that compaction; "the newest revision" bypasses that.
   */
  async hashKv(revision: bigint, milliseconds?: number, isNewest = false): Promise<HashKvResult> {
    // The library's own hashKV() calls a method that does not exist under that name; the layer
    // below it works.
    const below = this.#client.maintenance["client"] as ICallable<unknown>;
    const bypassesCache = isNewest && !(await this.canReadAt(revision - 1n));
    const answer = await below.exec<IHashKVResponse>(
      "Maintenance",
      "hashKv",
      { revision: bypassesCache ? "0" : revision.toString() },
      this.#bounded(milliseconds),
    );
    if (bypassesCache && BigInt(answer.header.revision) !== revision) {
      return this.hashKv(revision, milliseconds);
    }
    // The hash is a 32-bit number, although the library's types say string.
    return { hash: BigInt(answer.hash).toString(), compactRevision: answer.compact_revision };
  }

  /** Starts a snapshot. etcd sends it no faster than it is read, until it is cancelled. */
  async openSnapshot(milliseconds: number): Promise<SnapshotStream> {
    // The library's type hides most of gRPC's stream.
    const stream: unknown = await this.#client.maintenance.snapshot(this.#bounded(milliseconds));
    return stream as SnapshotStream;
  }

  async canReadAt(revision: bigint): Promise<boolean> {
    return this.readAt(allKeysBound, revision).then(
      () => true,
      () => false,
    );
  }

  /** Reads a key at a revision, from this member alone. */
  async readAt(key: Buffer, revision: bigint): Promise<IKeyValue | undefined> {
    const request = { key, serializable: true, revision: revision.toString() };
    return (await this.#client.kv.range(request, this.#bounded())).kvs[0];
  }

  /** A read that needs a quorum; returns the revision. */
  async linearizableRead(key = "etcd-cluster/probe"): Promise<bigint> {
    const answer = await this.#client.kv.range({ key: Buffer.from(key) }, this.#bounded());
    return BigInt(answer.header.revision);
  }

  /** Number of keys at a revision, as this member knows it. */
  async keyCount(revision: bigint): Promise<number> {
    const answer = await this.#client.kv.range(
      {
        key: allKeysBound,
        range_end: allKeysBound,
        count_only: true,
        serializable: true,
        revision: revision.toString(),
      },
      this.#bounded(),
    );
    return Number(answer.count);
  }

  /** Reads a key from this member alone (a serializable read). */
  async read(key: string): Promise<string | undefined> {
    const { kvs } = await this.#client.kv.range(
      { key: Buffer.from(key), serializable: true },
      this.#bounded(),
    );
    return kvs[0]?.value.toString();
  }

  /**
   * Creates a key with a lease, if it does not exist, already has this value, or has no lease (then
   * another client wrote it). Returns the key's value afterwards.
   */
  async claim(key: string, value: string, seconds: number): Promise<string> {
    const [name, own] = [Buffer.from(key), Buffer.from(value)];
    const lease = await this.grantLease(seconds);
    const nothing = buildLeaseComparison(key, "0");
    const ownValue = { key: name, target: "Value", result: "Equal", value: own } as const;
    const put = { request_put: { key: name, value: own, lease } };
    for (const before of [nothing, ownValue]) {
      const transaction = { compare: [before], success: [put] };
      const { succeeded } = await this.#client.kv.txn(transaction, this.#bounded());
      if (succeeded) {
        return value;
      }
    }
    return (await this.read(key)) ?? "another";
  }

  async grantLease(seconds: number): Promise<string> {
    return (await this.#client.leaseClient.leaseGrant({ TTL: seconds }, this.#bounded())).ID;
  }

  /** Reads keys at one revision, through a quorum. */
  async readWithLeases(keys: string[]): Promise<({ value: string; lease: string } | undefined)[]> {
    const success = keys.map((key) => ({ request_range: { key: Buffer.from(key) } }));
    const { responses } = await this.#client.kv.txn({ success }, this.#bounded());
    const found = responses.map((each) => each.response_range.kvs[0]);
    return found.map((kv) => kv && { value: kv.value.toString(), lease: kv.lease });
  }

  /** Puts values on a lease, if the key `guard` is on the lease `expected`; "0" stands for none. */
  async putIfOnLease(
    guard: string,
    expected: string,
    values: Record<string, string>,
    lease: string,
  ): Promise<boolean> {
    const success = Object.entries(values).map(([key, value]) => ({
      request_put: { key: Buffer.from(key), value: Buffer.from(value), lease },
    }));
    const compare = [buildLeaseComparison(guard, expected)];
    return (await this.#client.kv.txn({ compare, success }, this.#bounded())).succeeded;
  }

  async deleteIfOnLease(guard: string, expected: string, keys: string[]): Promise<void> {
    const success = keys.map((key) => ({ request_delete_range: { key: Buffer.from(key) } }));
    const compare = [buildLeaseComparison(guard, expected)];
    await this.#client.kv.txn({ compare, success }, this.#bounded());
  }

  /** Deletes a key if it still has the given value. */
  async giveBack(key: string, value: string): Promise<void> {
    const name = Buffer.from(key);
    await this.#client.kv.txn(
      {
        compare: [{ key: name, target: "Value", result: "Equal", value: Buffer.from(value) }],
        success: [{ request_delete_range: { key: name } }],
      },
      this.#bounded(),
    );
  }

  /** Compacts all members up to a revision; returns when this one is done. */
  async compact(revision: bigint, milliseconds: number): Promise<void> {
    await this.#client.kv.compact(
      { revision: revision.toString(), physical: true },
      this.#bounded(milliseconds),
    );
  }

  /** Makes all members compact up to a revision, and does not wait for them. */
  async startCompaction(revision: bigint): Promise<void> {
    await this.#client.kv.compact({ revision: revision.toString() }, this.#bounded());
  }

  /** Defragments this member, which serves no requests meanwhile. */
  async defragment(milliseconds: number): Promise<void> {
    await this.#client.maintenance.defragment(this.#bounded(milliseconds));
  }

  /**
   * Writes a value, reads it back through a quorum and removes it. Throws when the value is not the
   * one that was written.
   */
  async writeProbe(key: string, value: string): Promise<void> {
    const name = Buffer.from(key);
    await this.#client.kv.put({ key: name, value: Buffer.from(value) }, this.#bounded());
    const { kvs } = await this.#client.kv.range({ key: name }, this.#bounded());
    if (kvs[0]?.value.toString() !== value) {
      throw new Error("an acknowledged value is missing");
    }
    await this.#client.kv.deleteRange({ key: name }, this.#bounded());
  }

  /** Only the leader can hand over. Call `moveLeadership` instead, which records the reason. */
  async moveLeader(to: string): Promise<void> {
    await this.#client.maintenance.moveLeader({ targetID: toDecimalId(to) }, this.#bounded(10_000));
  }

  async addLearner(peerUrl: string): Promise<string> {
    const answer = await this.#client.cluster.memberAdd(
      { peerURLs: [peerUrl], isLearner: true },
      this.#bounded(),
    );
    return toHexId(answer.member.ID);
  }

  /** Promotes a learner; etcd refuses while it is behind. */
  async promote(id: string): Promise<void> {
    await this.#client.cluster.memberPromote({ ID: toDecimalId(id) }, this.#bounded());
  }

  async remove(id: string): Promise<void> {
    await this.#client.cluster.memberRemove({ ID: toDecimalId(id) }, this.#bounded());
  }

  /** The client's calls for users and roles. */
  get access(): AuthCalls {
    return { auth: this.#client.auth, bounded: () => this.#bounded() };
  }

  close(): void {
    this.#client.close();
  }
}

/** The etcd client's auth API, and the deadline for its calls. */
export interface AuthCalls {
  readonly auth: Etcd3["auth"];
  /** Returns the options for one call, with a fresh deadline. */
  readonly bounded: () => { deadline: number };
}

/** Whether access control is on, and a number that changes whenever users or roles do. */
export interface AuthStatus {
  readonly enabled: boolean;
  readonly revision: string;
}

export async function queryAuthStatus({ auth, bounded }: AuthCalls): Promise<AuthStatus> {
  const { enabled, authRevision } = await auth.authStatus(bounded());
  return { enabled, revision: authRevision };
}
