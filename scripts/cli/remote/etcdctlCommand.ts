/** Builds the commands that run etcdctl on a member, and collects what they need from here. */

import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import {
  pkiFiles,
  backupLockPath,
  getEtcdInstallDir,
  snapshotSaveMarker,
  dataVolumeMountPoint,
} from "../../../components/contract/names/machinePaths.ts";
import { tcpPorts } from "../../../components/contract/names/ports.ts";
import {
  buildLockOwnerKey,
  updateLockKey,
  updateLockTtlSeconds,
} from "../../../components/contract/names/updateLock.ts";
import { findClientTls, type ClusterStackOutputs } from "../stack/outputs.ts";
import { decodePem } from "../terminal/decodeText.ts";
import { readRemoteProgram } from "../terminal/installation.ts";
import { printProgress } from "../terminal/output.ts";
import type { EtcdctlInvocation } from "./etcdctlArguments.ts";

const formatEndpoint = (address: string): string => `https://${address}:${tcpPorts.client}`;

export function mapEndpointsToNames({ members }: ClusterStackOutputs): Record<string, string> {
  return Object.fromEntries(members.map(({ name, address }) => [formatEndpoint(address), name]));
}

/** The ETCDCTL_ variables to forward. Endpoints and logins are not: they are for another etcd. */
const forwardedEnvPattern = /^ETCDCTL_(WRITE_OUT|HEX|DEBUG|\w+_TIME(OUT)?|MAX_\w+|WATCH_\w+)$/;

/** The words that start a member's etcdctl, with its variables and without any argument. */
export function buildEtcdctlProgram({ readsMetrics }: EtcdctlInvocation): string[] {
  const forwarded = Object.entries(process.env)
    .filter(([name]) => forwardedEnvPattern.test(name))
    .map(([name, value = ""]) => `${name}=${value}`);
  const trust = readsMetrics ? [`SSL_CERT_FILE=${pkiFiles.clientCa}`] : [];
  return ["env", ...forwarded, ...trust, `${getEtcdInstallDir("current")}/etcdctl`];
}

/**
 * Returns the endpoint and TLS flags that the user did not give. They cannot be ETCDCTL_ variables,
 * because etcdctl refuses a setting given both ways, and cannot always be added, because a repeated
 * `--endpoints` adds to the list.
 */
export function buildDefaultEtcdctlFlags(
  { flags }: EtcdctlInvocation,
  addresses: readonly string[],
): string[] {
  const defaults = {
    "--endpoints=": addresses.map(formatEndpoint).join(","),
    "--cacert=": pkiFiles.clientCa,
    "--cert=": pkiFiles.agentCertificate,
    "--key=": pkiFiles.agentKey,
  };
  return Object.entries(defaults)
    .filter(([name]) => !flags.some((flag) => flag.startsWith(name)))
    .map(([name, value]) => name + value);
}

/** A download that makes no progress for this long is given up, to free its space on the volume. */
const maxStallSeconds = 45;

/** Wraps `etcdctl snapshot save`, given without a file name, so that it writes to stdout. */
export function buildSnapshotCommand(
  runEtcdctlCommand: readonly string[],
  member: string,
  { volume = dataVolumeMountPoint, lock = backupLockPath, stallSeconds = maxStallSeconds } = {},
): string[] {
  const program = ["python3", "-c", readRemoteProgram("save-snapshot.py"), snapshotSaveMarker];
  return [...program, member, lock, volume, `${stallSeconds}`, ...runEtcdctlCommand];
}

/**
 * Wraps `etcdctl defrag` so that it waits for each member, and only then goes on to the next.
 *
 * @param members the members' names by endpoint
 * @param host the member in whose name the turn is taken for any other endpoint
 */
export function buildDefragCommand(
  etcdctl: readonly string[],
  defaults: readonly string[],
  { flags: typed, readsInput }: EtcdctlInvocation,
  members: Readonly<Record<string, string>>,
  host: string,
): string[] {
  const hasTimeout = [...etcdctl, ...typed].some((word) =>
    /^(--command-timeout|ETCDCTL_COMMAND_TIMEOUT)=/.test(word),
  );
  const flags = [...defaults, ...typed, ...(hasTimeout ? [] : ["--command-timeout=1h"])];
  const named = flags.flatMap((flag) => /^--endpoints=(.+)/s.exec(flag)?.[1]?.split(",") ?? []);
  const isForAll = flags.some((flag) => /^--cluster(=(true|t|1))?$/i.test(flag));
  const others = flags.filter((flag) => !/^--(endpoints|cluster)(=|$)/.test(flag));
  const endpoints = isForAll ? Object.keys(members) : named;
  const turn = {
    key: updateLockKey,
    ownerKey: buildLockOwnerKey(updateLockKey),
    ttlSeconds: updateLockTtlSeconds,
  };
  const plan = JSON.stringify({ endpoints, members, host, turn, readsPassword: readsInput });
  return ["python3", "-c", readRemoteProgram("defragment.py"), plan, ...etcdctl, ...others];
}

/**
 * Reads the local files that TLS flags name; a path that does not exist here is left to the member.
 * The operators' certificate replaces the agent's while valid, so etcd's log names the operator.
 */
export function collectTlsFiles(
  { flags }: EtcdctlInvocation,
  stack: ClusterStackOutputs,
): Record<string, string> {
  const files: Record<string, string> = {};
  for (const flag of flags) {
    const path = /^--(?:dest-)?(?:cacert|cert|key)=(.+)/s.exec(flag)?.[1];
    if (path !== undefined && existsSync(path)) files[flag] = decodePem(readFileSync(path), path);
  }
  const tls = findClientTls(stack);
  if (tls === undefined || flags.some((flag) => /^--(cert|key)=/.test(flag))) return files;
  if (Date.parse(new X509Certificate(tls.certificate).validTo) < Date.now()) {
    printProgress(
      "the operators' certificate has expired, and `pulumi up` renews it: using the agent's",
    );
    return files;
  }
  const [certificate, key] = [`--cert=${pkiFiles.agentCertificate}`, `--key=${pkiFiles.agentKey}`];
  return { ...files, [certificate]: tls.certificate, [key]: tls.key };
}
