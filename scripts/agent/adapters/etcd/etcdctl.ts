/**
 * Reads the cluster's version and runs downgrades, which only etcdctl and etcd's /version offer.
 */

import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";

import { z } from "zod";

import { tcpPorts } from "../../../../components/contract/names/ports.ts";
import type { EtcdClusterVersion, DowngradeStep } from "../../cluster/clusterVersion.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow } from "../os/process.ts";
import { readAgentTls } from "./client.ts";
import { chooseDialAddress } from "./loopback.ts";

const endpointStatusSchema = z
  .array(
    z.object({
      Status: z.object({
        storageVersion: z.string().optional(),
        downgradeInfo: z
          .object({ enabled: z.boolean().optional(), targetVersion: z.string().optional() })
          .optional(),
      }),
    }),
  )
  .length(1);

/** The etcdctl command that calls the etcd at an address as the agent. Keys are passed as files. */
export function buildEtcdctlCommand(address: string): {
  readonly program: string;
  readonly options: string[];
} {
  const { clientCa, agentCertificate, agentKey } = paths.pkiFiles;
  return {
    program: join(paths.etcdFolder, "etcdctl"),
    options: [
      "--endpoints",
      `https://${chooseDialAddress(address)}:${tcpPorts.client}`,
      "--cacert",
      clientCa,
      "--cert",
      agentCertificate,
      "--key",
      agentKey,
    ],
  };
}

async function runEtcdctl(address: string, args: readonly string[]): Promise<string> {
  const { program, options } = buildEtcdctlCommand(address);
  return runOrThrow(program, [...options, "--command-timeout=10s", ...args], {
    timeoutSeconds: 20,
  });
}

/** etcd's version page; the cluster's version is `not_decided` while there is none. */
const versionPageSchema = z.object({ etcdcluster: z.string() });

/**
 * The versions as etcd reports them. etcd 3.5 reports neither its database's version nor
 * downgrades.
 */
export function parseClusterVersion(page: string, status: string): EtcdClusterVersion {
  const { etcdcluster: version } = versionPageSchema.parse(JSON.parse(page));
  if (!/^\d+\.\d+\.\d+$/.test(version)) {
    throw new Error(`etcd does not report the cluster's version, but ${version}`);
  }
  const [only] = endpointStatusSchema.parse(JSON.parse(status));
  const { storageVersion, downgradeInfo } = only?.Status ?? {};
  const { enabled, targetVersion } = downgradeInfo ?? {};
  return {
    version,
    storage: /^\d+\.\d+\.\d+$/.test(storageVersion ?? "") ? storageVersion : undefined,
    downgrade: enabled === true ? /^\d+\.\d+/.exec(targetVersion ?? "")?.[0] : undefined,
  };
}

/**
 * Reads the cluster's versions from a member's etcd. The metrics are not used, because a member
 * that joined by snapshot lacks the cluster's version there until it restarts.
 */
export async function queryClusterVersion(address: string): Promise<EtcdClusterVersion> {
  const page = await fetchVersionPage(chooseDialAddress(address));
  return parseClusterVersion(
    page,
    await runEtcdctl(address, ["endpoint", "status", "--write-out=json"]),
  );
}

async function fetchVersionPage(host: string): Promise<string> {
  const { ca, certificate: cert, key } = await readAgentTls();
  const options = { host, port: tcpPorts.client, path: "/version", ca, cert, key };
  const signal = AbortSignal.timeout(5000);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get({ ...options, agent: false, signal }, resolve).once("error", reject);
  });
  return text(response);
}

/** Enables or cancels a downgrade. etcd validates it, and refuses what it does not support. */
export async function enableOrCancelDowngrade(
  address: string,
  first: DowngradeStep,
): Promise<void> {
  if (first.kind === "cancelDowngrade") {
    await runEtcdctl(address, ["downgrade", "cancel"]);
    return;
  }
  await runEtcdctl(address, ["downgrade", "validate", first.to]);
  await runEtcdctl(address, ["downgrade", "enable", first.to]);
}
