/** Decides which etcd and Node archives the machines install, and from where. */

import { createHash } from "node:crypto";

import { publishedArchiveHashes } from "./releases.ts";

/**
 * A file that machines download from the bucket and verify by its hash: either a local file or a
 * download.
 */
export interface ArtifactSource {
  /**
   * Absolute path of a local file; its hash is computed unless `sha256` is given. By default the
   * release is downloaded.
   */
  path?: string | undefined;
  /** https URL of the archive, for instance on a mirror. Defaults to the publisher's. */
  url?: string | undefined;
  /**
   * SHA-256 of the file, lower-case hexadecimal. Defaults to the hash of the local file, or to the
   * published one if the download has the name of the publisher's archive, for instance
   * `etcd-v3.7.3-linux-amd64.tar.gz`. A download without a known hash is refused.
   */
  sha256?: string | undefined;
}

/** A local file that is uploaded to the bucket under its SHA-256. */
export interface HashedArtifactFile {
  readonly path: string;
  readonly sha256: string;
}

export type CpuArchitecture = "amd64" | "arm64";

/** Version of the Node runtime that machines run the agent with. */
export const agentNodeVersion = "24.24.0";

const nodeArchitectureNames: Readonly<Record<CpuArchitecture, string>> = {
  amd64: "x64",
  arm64: "arm64",
};

/** A release archive of etcd or Node, as its publisher offers it. */
export interface ReleaseArchive {
  /** The archive's file name, which is its key in the table of published hashes. */
  readonly file: string;
  readonly url: string;
  /** URL of the publisher's list of hashes. */
  readonly sumsUrl: string;
}

function locateReleaseArchive(folder: string, file: string, sums: string): ReleaseArchive {
  return { file, url: `${folder}/${file}`, sumsUrl: `${folder}/${sums}` };
}

/**
 * Locates the published archive of etcd or Node for an architecture and a version.
 * @public loaded by scripts/build/releases.mjs
 */
export const releaseLocators = {
  node: (architecture: CpuArchitecture, version: string) =>
    locateReleaseArchive(
      `https://nodejs.org/dist/v${version}`,
      `node-v${version}-linux-${nodeArchitectureNames[architecture]}.tar.gz`,
      "SHASUMS256.txt",
    ),
  etcd: (architecture: CpuArchitecture, version: string) =>
    locateReleaseArchive(
      `https://github.com/etcd-io/etcd/releases/download/v${version}`,
      `etcd-v${version}-linux-${architecture}.tar.gz`,
      "SHA256SUMS",
    ),
} as const;

export function locateMachineArchives(
  architecture: CpuArchitecture,
  etcdVersion: string,
): Readonly<Record<"node" | "etcd", ReleaseArchive>> {
  return {
    node: releaseLocators.node(architecture, agentNodeVersion),
    etcd: releaseLocators.etcd(architecture, etcdVersion),
  };
}

/**
 * Any Node version of the right architecture can run the agent, but etcd's archive must be the
 * exact version.
 */
function isCompatibleArchive(file: string, wanted: string): boolean {
  const [kind, wantedKind] = [file, wanted].map((each) => each.replace(/^node-v[\d.]+/, "node"));
  return kind === wantedKind;
}

/** Strips a URL's user, password and query, so that messages can show it. */
export function redactUrl(url: string): string {
  return url.replace(/[?#].*$/s, "").replace(/\/\/[^/]*@/, "//");
}

export function getUrlFileName(url: string): string {
  return redactUrl(url).replace(/^.*\//s, "");
}

/**
 * Defaults an artifact's URL and hash to the publisher's. A mirror's file gets the published hash
 * if it has a compatible archive's name; any other file needs an explicit hash.
 */
export function resolveArtifactSource(
  published: ReleaseArchive,
  given: ArtifactSource = {},
): ArtifactSource {
  if (given.path !== undefined) {
    return given;
  }
  const url = given.url ?? published.url;
  const file = getUrlFileName(url);
  const known = isCompatibleArchive(file, published.file)
    ? publishedArchiveHashes[file]
    : undefined;
  return { url, sha256: given.sha256 ?? known };
}

export function resolveArtifactSources(
  {
    artifacts,
    instanceType,
  }: {
    readonly artifacts: Readonly<Partial<Record<"node" | "etcd", ArtifactSource | undefined>>>;
    readonly instanceType: string;
  },
  etcdVersion: string,
): Readonly<Record<"node" | "etcd", ArtifactSource>> {
  const { node, etcd } = locateMachineArchives(getInstanceArchitecture(instanceType), etcdVersion);
  return {
    node: resolveArtifactSource(node, artifacts.node),
    etcd: resolveArtifactSource(etcd, artifacts.etcd),
  };
}

/**
 * Returns the archive that a configured hash really belongs to, if that is not the wanted one. This
 * catches a hash left over from another version.
 */
export function findMismatchedHashOwner(
  { file }: ReleaseArchive,
  { url = "", sha256: hash }: ArtifactSource,
): string | undefined {
  const owner = Object.keys(publishedArchiveHashes).find(
    (name) => publishedArchiveHashes[name] === hash,
  );
  return owner === undefined ||
    owner === file ||
    (isCompatibleArchive(owner, file) && getUrlFileName(url) !== file)
    ? undefined
    : owner;
}

export function computeSha256Hex(bytes: Uint8Array | string): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/**
 * A name suffix for resources that keep their first image, so that a change of architecture, which
 * needs another image, creates new resources.
 */
export function getArchitectureSuffix(instanceType: string): string {
  const architecture = getInstanceArchitecture(instanceType);
  return architecture === "amd64" ? "" : `-${architecture}`;
}

/**
 * Graviton families have a `g` after the generation (m7g, t4g, c7gn); the first one, a1, does not.
 */
export function getInstanceArchitecture(instanceType: string): CpuArchitecture {
  return /^(a1|[a-z]+\d+g[a-z]*)\./.test(instanceType) ? "arm64" : "amd64";
}
