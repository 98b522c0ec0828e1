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
        hash: z.int().min(0).default(0),
        compact_revision: z.int().default(0),
      }),
    }),
  )
  .length(1);

/** etcd exited because of the restored data, not for lack of resources. */
export class RestoredEtcdStartError extends BadObjectError {}

/** Starts etcd on a restored data directory, reads what it has at a revision, and stops it. */
export async function inspectRestoredData(
  folders: SandboxFolders,
  revision: number,
): Promise<KeyCountAndHash> {
  const flags = [
    `--listen-client-urls=unixs://${drillSocketName}`,
    "--client-cert-auth",
    `--trusted-ca-file=${clientCa}`,
    `--cert-file=${serverCertificate}`,
    `--key-file=${serverKey}`,
  ];
  return withSandboxedEtcd({ ...folders, name: drillMemberName, flags, isDrill: true }, (signal) =>
    queryKeyCountAndHash(folders, revision, signal),
  ).catch((error: unknown) => {
    const isDataBad = error instanceof SandboxExitError && isInputFailure(error.ran);
    throw isDataBad ? new RestoredEtcdStartError(error.message) : error;
  });
}

async function queryKeyCountAndHash(
  { folder, etcdFolder, dataDirectory }: SandboxFolders,
  revision: number,
  signal: AbortSignal,
): Promise<KeyCountAndHash> {
  const dbBytes = await readFileSize(join(dataDirectory, "member", "snap", "db"));
  const etcdStartTimeoutSeconds = scaleTimeoutSeconds(300, dbBytes, 2);
  const etcdctlTimeoutSeconds = scaleTimeoutSeconds(120, dbBytes, 2);
  const etcdctl = async (format: "json" | "fields", ...args: readonly string[]): Promise<string> =>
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
  const printed = await etcdctl("json", "endpoint", "hashkv", "--rev", at);
  const [found] = hashKvOutputSchema.parse(JSON.parse(printed));
  if (found === undefined || keys === undefined) {
    throw new Error("etcdctl printed no count or no hash");
  }
  const { hash, compact_revision: compacted } = found.HashKV;
  return { keys: Number(keys), hash: String(hash), compactRevision: String(compacted) };
}
