/**
 * Lists the keys of etcd's v2 API, which no migration copies. They are not in etcd's database: a
 * member saves them in `member/snap/*.snap`, and their later changes only in its log.
 */

import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import protobuf from "protobufjs";
import { z } from "zod";
import { sampleNames, type NameSample } from "../../../components/contract/api/migrationData.ts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import type { FailoverEtcdClient } from "./failoverClient.ts";
import { httpGetFromEtcd } from "./http.ts";

/** `notInFile`: the source is a database without the rest of its data directory. */
export type V2KeyListing = NameSample | "unreadable" | "notInFile";

/** etcd 3.6 has dropped the v2 API. */
export const mayHaveV2Keys = (version: string | undefined): boolean =>
  version === undefined || /^3\.[0-5](\.|$)/.test(version);

const servedNodeSchema = z.object({
  key: z.string().default("/"),
  dir: z.boolean().default(false),
  get nodes() {
    return z.array(servedNodeSchema).optional();
  },
});

export async function listServedV2Keys({ access }: FailoverEtcdClient): Promise<V2KeyListing> {
  const answer = await httpGetFromEtcd(access, "/v2/keys/?recursive=true&sorted=true");
  if (answer === "timedOut") return "unreadable";
  // The v2 API is off by default, and a port may serve gRPC only.
  if (answer === undefined || answer.status === 404) return sampleNames([]);
  const keysIn = ({ key, dir, nodes = [] }: z.infer<typeof servedNodeSchema>): string[] =>
    dir ? nodes.flatMap(keysIn) : [key];
  try {
    return sampleNames(
      keysIn(z.object({ node: servedNodeSchema }).parse(JSON.parse(answer.body)).node),
    );
  } catch {
    return "unreadable";
  }
}

/** The v2 store has the clients' keys under this path, and etcd's members under `/0/`. */
const clientPathPrefix = "/1/";

/** The fields of walpb, snappb, raftpb and etcdserverpb that lead to a key of the v2 API. */
const storedMessages = `
  syntax = "proto2";
  message SnapFile { optional RaftSnapshot snapshot = 2; }
  message RaftSnapshot { optional string store = 1; optional SnapshotMetadata metadata = 2; }
  message SnapshotMetadata { optional uint64 index = 2; }
  message WalRecord { optional int32 type = 1; optional bytes data = 3; }
  message RaftEntry { optional int32 type = 1; optional uint64 index = 3; optional bytes data = 4; }
  message V2Request {
    optional string method = 2; optional string path = 3; optional bool dir = 5;
    optional string prevValue = 6; optional uint64 prevIndex = 7; optional bool recursive = 12;
  }`;

let messageTypes: protobuf.Root | undefined;

function decodeMessage<T>(name: string, schema: z.ZodType<T>, bytes: Uint8Array): T {
  const type = (messageTypes ??= protobuf.parse(storedMessages).root).lookupType(name);
  return schema.parse(type.toObject(type.decode(bytes), { longs: Number, defaults: true }));
}

const storedNodeSchema = z.object({
  Path: z.string(),
  get Children() {
    return z.record(z.string(), storedNodeSchema).nullish();
  },
});

const snapFileSchema = z.object({
  snapshot: z.object({ store: z.string(), metadata: z.object({ index: z.number() }) }),
});

const walRecordSchema = z.object({ type: z.number(), data: z.instanceof(Uint8Array) });
const raftEntrySchema = walRecordSchema.extend({ index: z.number() });

const v2RequestSchema = z.object({
  method: z.string(),
  path: z.string(),
  dir: z.boolean(),
  prevValue: z.string(),
  prevIndex: z.number(),
  recursive: z.boolean(),
});

type V2Request = z.infer<typeof v2RequestSchema>;

const [entryRecordType, normalEntryType] = [2, 0];

/**
 * Lists the v2 keys of the data directory that a database lies in. It also names keys that have
 * expired, or whose write etcd has refused: only etcd itself could tell.
 */
export async function listStoredV2Keys(
  database: string,
  say: (text: string) => void,
): Promise<V2KeyListing> {
  const [snapFolder, walFolder] = [dirname(database), join(database, "../../wal")];
  if (!database.endsWith("/snap/db") || !existsSync(walFolder)) return "notInFile";
  try {
    const { paths, index } = await readSavedStore(snapFolder);
    for (const segment of await listFilesInOrder(walFolder, ".wal")) {
      for (const request of enumerateV2Requests(await readFile(segment), index))
        applyV2Request(paths, request);
    }
    const keys = [...paths].filter((path) => path.startsWith(clientPathPrefix));
    return sampleNames(keys.map((path) => path.slice(clientPathPrefix.length - 1)).sort());
  } catch (error) {
    say(`the member's log cannot be searched for keys of the v2 API: ${errorMessage(error)}`);
    return "unreadable";
  }
}

/** etcd's names sort by age. An archive from macOS may have a `._` file beside each. */
async function listFilesInOrder(folder: string, ending: string): Promise<string[]> {
  const names = (await readdir(folder)).filter((name) => /^[0-9a-f]/.test(name));
  return names
    .filter((name) => name.endsWith(ending))
    .sort()
    .map((name) => join(folder, name));
}

/** Reads the keys of the newest `.snap` file, and the index of the last entry that it covers. */
async function readSavedStore(folder: string): Promise<{ paths: Set<string>; index: number }> {
  const newest = (await listFilesInOrder(folder, ".snap")).at(-1);
  if (newest === undefined) return { paths: new Set(), index: 0 };
  const { snapshot } = decodeMessage("SnapFile", snapFileSchema, await readFile(newest));
  const { Root } = z.object({ Root: storedNodeSchema }).parse(JSON.parse(snapshot.store));
  const listPaths = ({ Path, Children }: z.infer<typeof storedNodeSchema>): string[] =>
    Children ? Object.values(Children).flatMap(listPaths) : [Path];
  return { paths: new Set(listPaths(Root)), index: snapshot.metadata.index };
}

/** Yields the v2 requests in a segment of the log whose index is above `after`. */
function* enumerateV2Requests(segment: Buffer, after: number): Generator<V2Request> {
  // Each record follows 8 bytes with its length, and is padded to 8 bytes. Zeros end a segment.
  for (let at = 0; at < segment.length && segment.readUInt32LE(at) > 0;) {
    const length = segment.readUInt32LE(at);
    const bytes = segment.subarray(at + 8, at + 8 + length);
    at += 8 + Math.ceil(length / 8) * 8;
    const record = decodeMessage("WalRecord", walRecordSchema, bytes);
    if (record.type !== entryRecordType) continue;
    const { type, index, data } = decodeMessage("RaftEntry", raftEntrySchema, record.data);
    if (type === normalEntryType && index > after && isV2Request(data))
      yield decodeMessage("V2Request", v2RequestSchema, data);
  }
}

/** A v2 request begins with its id and its method. A v3 request has no second field. */
function isV2Request(entry: Uint8Array): boolean {
  const [idTag, methodTag] = [0x08, 0x12];
  const idEnd = entry.findIndex((byte, at) => at > 0 && byte < 0x80);
  return entry[0] === idTag && entry[idEnd + 1] === methodTag;
}

function applyV2Request(paths: Set<string>, request: V2Request): void {
  const { method, path, dir, prevValue, prevIndex, recursive } = request;
  // A POST creates a numbered key in a directory, and only the directory's name is in the log.
  if ((method === "PUT" || method === "POST") && !dir) paths.add(path);
  if (method !== "DELETE" || prevValue !== "" || prevIndex !== 0) return;
  paths.delete(path);
  if (!recursive) return;
  for (const each of paths) if (each.startsWith(`${path}/`)) paths.delete(each);
}
