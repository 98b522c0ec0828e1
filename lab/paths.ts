/** The lab's folders, ports and credentials. */

import { homedir } from "node:os";
import { join } from "node:path";

/** Holds all that a running lab writes: Pulumi state, sockets, machines. `make down` removes it. */
export const labStateFolder =
  process.env["ETCD_LAB_STATE"] ??
  join(process.env["XDG_STATE_HOME"] ?? join(homedir(), ".local", "state"), "etcd-cluster-lab");

/** Holds all that can be rebuilt: toolchain, image, artifacts. `make clean` removes it. */
export const buildCacheFolder = join(
  process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"),
  "etcd-cluster",
);

/** Holds the lab's `pulumi` wrapper. `make env` puts this folder first on PATH. */
export const labBinFolder = join(labStateFolder, "bin");

/** Holds the running lab's sockets, pid files and logs. */
export const labRunFolder = join(labStateFolder, "run");

/** The daemon writes this file when it is ready. If the file is missing, no lab is running. */
export const daemonReadyFile = join(labRunFolder, "lab.json");

/** The Unix socket that serves the machines' AWS API calls, after the router terminates TLS. */
export const labApiSocket = join(labRunFolder, "front.sock");

/** The Unix socket of the metadata service, to which the router forwards 169.254.169.254. */
export const imdsSocket = join(labRunFolder, "imds.sock");

/** The Unix socket that serves Debian's archive to machines, through the router. */
export const debianArchiveSocket = join(labRunFolder, "archive.sock");

/** All labs on this host share one cache of Debian's archive. */
export const debianArchiveCacheFolder = join(buildCacheFolder, "debian-archive");

/** Node's compile cache for the Pulumi program, its packages and the lab's providers. */
export const nodeCompileCacheFolder = join(buildCacheFolder, "compiled");

/** The loopback port of the lab's AWS API, for Pulumi's providers and `etcd-cluster`. */
export const labApiPort = Number(process.env["ETCD_LAB_PORT"] ?? 4589);

/** The loopback port of moto, the AWS emulator. Only the lab's API front calls it. */
export const motoPort = labApiPort + 1;

export const labApiEndpoint = `http://127.0.0.1:${labApiPort}`;

/** The lab administrator's access key. It can be hard-coded because it works only in the lab. */
export const labAdminCredentials = {
  accessKeyId: "LABADMIN00000000000",
  secretAccessKey: "lab-admin",
} as const;

/**
 * A second administrator key, which identifies the official aws provider. Its unsupported calls are
 * passed to moto and listed after `make up`.
 */
export const officialProviderCredentials = {
  accessKeyId: "LABOFFICIAL00000000",
  secretAccessKey: labAdminCredentials.secretAccessKey,
} as const;

/** The lab uses moto's default AWS account id. */
export const labAccountId = "123456789012";

/** The addresses of the lab's services in every VPC. Documentation ranges avoid clashes. */
export const labServiceAddresses = {
  metadata: "169.254.169.254",
  resolver: "169.254.169.253",
  awsApi: "198.51.100.10",
  s3: "198.51.100.11",
  debian: "198.51.100.12",
  // Elastic IPs avoid the documentation ranges: routing one could cut off something the host uses.
  elasticIpRange: "198.19.0.0/24",
} as const;
