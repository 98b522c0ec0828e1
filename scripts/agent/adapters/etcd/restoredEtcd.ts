/** Reads a restored backup with a sandboxed etcd, for the restore drill. */

import { join } from "node:path";

import { z } from "zod";

import { readFileSize } from "../os/files.ts";
import { scaleTimeoutSeconds } from "../../../../components/contract/limits/dataTimeout.ts";
import { isOperationalError, withRetries } from "../../../../components/contract/util/retry.ts";
import type { KeyCountAndHash } from "../../cluster/memberList.ts";
import { paths } from "../os/paths.ts";
import { BadObjectError } from "../aws/objectStore.ts";
import { isInputFailure, runOrThrow } from "../os/process.ts";
import { SandboxExitError, withSandboxedEtcd, type SandboxFolders } from "./sandbox.ts";

export const drillMemberName = "drill";

/**
 * The drill etcd's socket file. The restored data may have access control on, so the agent connects
 * with its certificate. The client uses the file's name as the TLS server name, so members'
 * certificates must contain that name.
 */
const drillSocketName = "localhost";

const { clientCa, agentCertificate, agentKey, serverCertificate, serverKey } = paths.pkiFiles;

const hashKvOutputSchema = z
  .array(
    z.object({
      HashKV: z.object({
        header: z.object({ revision: z.int() }),
        hash: z.int().min(0).default(0),
        compact_revision: z.int().default(0),
      }),
    }),
  )
  .length(1);

type Etcdctl = (format: "json" | "fields", ...args: readonly string[]) => Promise<string>;

/** etcd exited because of the restored data, not for lack of resources. */
export class RestoredEtcdStartError extends BadObjectError {}

/**
 * Counts and hashes the restored keys at a revision. etcd's hash depends on the last compaction, so
 * the data is first compacted up to `compactRevision`, if that is later than its own.
 */
export type RestoredKeysReader = (
  revision: number,
  compactRevision?: number,
) => Promise<KeyCountAndHash>;

/** Runs etcd on a restored data directory during `use`. */
export async function inspectRestoredData<T>(
  folders: SandboxFolders,
  use: (readKeys: RestoredKeysReader) => Promise<T>,
  deadline = new AbortController().signal,
): Promise<T> {
  const flags = [
    `--listen-client-urls=unixs://${drillSocketName}`,
    "--client-cert-auth",
    `--trusted-ca-file=${clientCa}`,
    `--cert-file=${serverCertificate}`,
    `--key-file=${serverKey}`,
  ];
  return withSandboxedEtcd({ ...folders, name: drillMemberName, flags, isDrill: true }, (signal) =>
    connectKeysReader(folders, AbortSignal.any([signal, deadline])).then(use),
  ).catch((error: unknown) => {
    const isDataBad = error instanceof SandboxExitError && isInputFailure(error.ran);
    throw isDataBad ? new RestoredEtcdStartError(error.message) : error;
  });
}

async function connectKeysReader(
  { folder, etcdFolder, dataDirectory }: SandboxFolders,
  signal: AbortSignal,
): Promise<RestoredKeysReader> {
  const dbBytes = await readFileSize(join(dataDirectory, "member", "snap", "db"));
  const etcdStartTimeoutSeconds = scaleTimeoutSeconds(300, dbBytes, 2);
  const etcdctlTimeoutSeconds = scaleTimeoutSeconds(120, dbBytes, 2);
  const etcdctl: Etcdctl = async (format, ...args) =>
    runOrThrow(
      join(etcdFolder, "etcdctl"),
      [
        "--endpoints",
        `unixs://${join(folder, drillSocketName)}`,
        "--cacert",
        clientCa,
        "--cert",
        agentCertificate,
        "--key",
        agentKey,
        "--command-timeout",
        `${etcdctlTimeoutSeconds}s`,
        "--write-out",
        format,
        ...args,
      ],
      { timeoutSeconds: etcdctlTimeoutSeconds + 10, signal },
    );
  await withRetries(
    { timeoutSeconds: etcdStartTimeoutSeconds, signal, isTransient: isOperationalError },
    async () => etcdctl("json", "endpoint", "status"),
  );
  // Snapshots contain alarms, and CORRUPT would make etcd refuse every read.
  await etcdctl("json", "alarm", "disarm");
  let last: { readonly revision: number; readonly answer: KeyCountAndHash } | undefined;
  return async (revision, compactRevision = 0) => {
    if (last?.revision !== revision) {
      last = { revision, answer: await queryKeyCountAndHash(etcdctl, revision) };
    }
    const compacted = Math.max(0, Number(last.answer.compactRevision));
    if (compacted < compactRevision && compactRevision <= revision) {
      await etcdctl("json", "compaction", "--physical", String(compactRevision));
      const answer = await queryKeyCountAndHash(etcdctl, revision, compactRevision === revision);
      last = { revision, answer };
    }
    return last.answer;
  };
}

/** @param bypassesCache asks for the newest revision, for the reason given at `EtcdEndpoint.hashKv` */
async function queryKeyCountAndHash(
  etcdctl: Etcdctl,
  revision: number,
  bypassesCache = false,
): Promise<KeyCountAndHash> {
  const at = String(revision);
  // etcdctl prints a key count only in the `fields` format.
  const counted = await etcdctl(
    "fields",
    "get",
    "",
    "--prefix",
    "--count-only",
    "--consistency=s",
    "--rev",
    at,
  );
  const keys = /^"Count" : (\d+)$/m.exec(counted)?.[1];
  const printed = await etcdctl("json", "endpoint", "hashkv", "--rev", bypassesCache ? "0" : at);
  const [found] = hashKvOutputSchema.parse(JSON.parse(printed));
  if (found === undefined || keys === undefined) {
    throw new Error("etcdctl printed no count or no hash");
  }
  const { header, hash, compact_revision: compacted } = found.HashKV;
  // A lease that expires in the restored etcd adds a revision.
  if (bypassesCache && header.revision !== revision) return queryKeyCountAndHash(etcdctl, revision);
  return { keys: Number(keys), hash: String(hash), compactRevision: String(compacted) };
}
