/**
 * Learns the revision that `etcdctl` has written. Only etcd's response tells it apart from other
 * clients' writes, and etcdctl's simple format omits it. So etcdctl prints JSON, and the simple
 * format is made here.
 */

import { z } from "zod";
import { parseUnsanitizedJson } from "../terminal/untrustedText.ts";
import type { EtcdctlInvocation } from "./etcdctlArguments.ts";

const tracedVerbs = ["put", "del", "txn", "lease revoke"] as const;

export interface WriteTrace {
  readonly verb: (typeof tracedVerbs)[number];
  /** The output that the user has asked for. */
  readonly format: "simple" | "hex" | "json";
  /** The id of the lease that is revoked. */
  readonly lease: string;
}

/**
 * Undefined if the command makes no revision that can be learnt; it then runs as it was typed.
 *
 * @param endpoints the members' endpoints
 */
export function planWriteTrace(
  { verb: typedVerb, flags, operands, isReadOnly, asksPassword }: EtcdctlInvocation,
  endpoints: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): WriteTrace | undefined {
  const listValues = (pattern: RegExp): string[] =>
    flags.flatMap((flag) => pattern.exec(flag)?.[1] ?? []);
  const verb = tracedVerbs.find((each) => each === typedVerb);
  const format =
    listValues(/^(?:-i*w=?|--write-out=)(.*)/s).at(-1) ?? (env["ETCDCTL_WRITE_OUT"] || "simple");
  if (verb === undefined || isReadOnly || (format !== "simple" && format !== "json")) return;
  // Another etcd's revision would name the person for an unrelated write in this cluster.
  const isForThisCluster = listValues(/^--endpoints=(.*)/s)
    .flatMap((list) => list.split(","))
    .every((each) => endpoints.includes(each.includes("://") ? each : `https://${each}`));
  if (!isForThisCluster || listValues(/^(?:-d|--discovery-srv=)(.*)/s).length > 0) return;
  const lease = verb === "lease revoke" ? operands.slice(2).join(" ") : "";
  // `revokeScript` logs in twice, but a password is typed only once.
  if (verb === "lease revoke" && (asksPassword || !/^[\da-f]+$/i.test(lease))) return;
  const hex = listValues(/^--hex(=.*|$)/s).at(-1) ?? `=${env["ETCDCTL_HEX"] ?? ""}`;
  const isHex = /^(=(1|t|true))?$/i.test(hex);
  return { verb, lease, format: format === "simple" && isHex ? "hex" : format };
}

/** A lease without keys is revoked without a revision, which its response does not show. */
const revokeScript = '"$@" lease timetolive --keys "$0" 2>/dev/null; exec "$@" lease revoke "$0"';

/** @param etcdctl the words that start etcdctl, before those that were typed */
export function buildTracedCommand(
  etcdctl: readonly string[],
  { args, flags }: EtcdctlInvocation,
  { verb, lease }: WriteTrace,
): string[] {
  // etcdctl refuses a setting that is given both as a variable and as a flag.
  const start = etcdctl.filter((word) => !word.startsWith("ETCDCTL_WRITE_OUT="));
  const asJson = "--write-out=json";
  if (verb === "lease revoke") return ["sh", "-c", revokeScript, lease, ...start, ...flags, asJson];
  return [
    ...start,
    ...args.toSpliced(args.includes("--") ? args.indexOf("--") : Infinity, 0, asJson),
  ];
}

const pairSchema = z.object({ key: z.string(), value: z.string().default("") });

/** The fields of the responses to a put, a delete and a range. etcd omits those that are empty. */
const resultSchema = z.object({
  prev_kv: pairSchema.optional(),
  deleted: z.int().default(0),
  prev_kvs: z.array(pairSchema).default([]),
  kvs: z.array(pairSchema).default([]),
});

const operationSchema = z.object({
  response_put: resultSchema.optional(),
  response_delete_range: resultSchema.optional(),
  response_range: resultSchema.optional(),
});

type OperationResponse = z.infer<typeof operationSchema>;

const responseSchema = resultSchema.extend({
  header: z.object({ revision: z.int() }),
  succeeded: z.boolean().default(false),
  responses: z.array(z.object({ Response: operationSchema })).default([]),
});

const leaseSchema = z.object({ keys: z.array(z.string()).nullable() });

function parseLine<T>(schema: z.ZodType<T>, line = ""): T | undefined {
  try {
    return parseUnsanitizedJson(schema, line);
  } catch {
    return undefined;
  }
}

/** The lines of etcdctl's simple format, as Latin-1 strings of their bytes. */
function formatOperation(operation: OperationResponse, isHex: boolean): string[] {
  const { response_put: put, response_delete_range: del, response_range: range } = operation;
  const pairs = put?.prev_kv ? [put.prev_kv] : (del?.prev_kvs ?? range?.kvs ?? []);
  const lines = pairs
    .flatMap(({ key, value }) => [key, value])
    .map((text) => Buffer.from(text, "base64"))
    .map((bytes) =>
      isHex ? bytes.toString("hex").replace(/../g, "\\x$&") : bytes.toString("latin1"),
    );
  return [...(put ? ["OK"] : del ? [String(del.deleted)] : []), ...lines];
}

/** Returns what the user is to see of etcdctl's JSON, and the revision if the command made one. */
function readTracedOutput(
  { verb, format, lease }: WriteTrace,
  json: string,
): { readonly output: string; readonly revision: number | undefined } {
  const [first = "", ...rest] = json.split("\n");
  const leaseBefore = verb === "lease revoke" ? parseLine(leaseSchema, first) : undefined;
  const own = leaseBefore === undefined ? json : rest.join("\n");
  const response = parseLine(responseSchema, own);
  if (response === undefined) return { output: own, revision: undefined };
  const operations: OperationResponse[] = {
    put: [{ response_put: response }],
    del: [{ response_delete_range: response }],
    txn: response.responses.map((each) => each.Response),
    "lease revoke": [],
  }[verb];
  // Without a write, the header has the revision of someone else's.
  const hasWritten =
    (leaseBefore?.keys ?? []).length > 0 ||
    operations.some((each) => each.response_put ?? (each.response_delete_range?.deleted ?? 0) > 0);
  const revision = hasWritten ? response.header.revision : undefined;
  if (format === "json") return { output: own, revision };
  const parts = operations.map((each) => formatOperation(each, format === "hex"));
  const lines =
    verb === "lease revoke"
      ? [`lease ${BigInt(`0x${lease}`).toString(16).padStart(16, "0")} revoked`]
      : verb === "txn"
        ? [response.succeeded ? "SUCCESS" : "FAILURE", ...parts.flatMap((part) => ["", ...part])]
        : parts.flat();
  return { output: `${lines.join("\n")}\n`, revision };
}

/** Rewrites a remote command's standard output. */
export interface OutputRewriter {
  readonly binary: true;
  readonly transform: (chunk: unknown) => Generator<Uint8Array>;
  readonly final: () => Generator<Uint8Array>;
}

/**
 * Passes etcdctl's prompts on at once, and holds its JSON back until the output ends.
 *
 * @param hasTerminal whether etcdctl has one, which adds its errors and the echo of typed input
 */
export function createTraceRewriter(
  trace: WriteTrace,
  hasTerminal: boolean,
  onRevision: (revision: number) => void,
): OutputRewriter {
  const opening = hasTerminal ? '{"header":{"cluster_id":' : "{";
  const held: Uint8Array[] = [];
  return {
    binary: true,
    *transform(chunk) {
      const bytes = Buffer.from(chunk as Uint8Array);
      const start = held.length > 0 ? 0 : bytes.indexOf(opening);
      if (start >= 0) held.push(bytes.subarray(start));
      if (start !== 0) yield start < 0 ? bytes : bytes.subarray(0, start);
    },
    *final() {
      const { output, revision } = readTracedOutput(trace, Buffer.concat(held).toString("latin1"));
      if (revision !== undefined) onRevision(revision);
      yield Buffer.from(output, "latin1");
    },
  };
}
