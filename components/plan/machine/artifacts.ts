/** Decides which etcd and Node archives the machines install, and from where. */

import { createHash } from "node:crypto";

import { publishedSums } from "./releases.ts";

/** A file that machines download from the bucket and verify by its hash: either a local file or a download. */
export interface ArtifactSource {
  /** Absolute path of a local file; its hash is computed unless `sha256` is given. By default the release is downloaded. */
  path?: string | undefined;
  /** https URL of the archive, for instance on a mirror. Defaults to the publisher's. */
  url?: string | undefined;
  /**
   * SHA-256 of the file, lower-case hexadecimal. Defaults to the hash of the local file, or to the published one if the download has the
   * name of the publisher's archive, for instance `etcd-v3.6.17-linux-amd64.tar.gz`. A download without a known hash is refused.
   */
  sha256?: string | undefined;
}

/** A file that is stored in the bucket by its hash. */
export interface Artifact {
  readonly path: string;
  readonly sha256: string;
}

/** Processor architectures. */
export type Architecture = "amd64" | "arm64";

/** Version of the Node runtime that machines run the agent with. */
export const nodeVersion = "24.22.3";

const nodePlatform: Readonly<Record<Architecture, string>> = { amd64: "x64", arm64: "arm64" };

/** A published archive. */
export interface Release {
  /** Name of the archive; `publishedSums` has its hash. */
  readonly file: string;
  /** Its URL. */
  readonly url: string;
  /** URL of the publisher's list of hashes. */
  readonly sumsUrl: string;
}

function release(folder: string, file: string, sums: string): Release {
  return { file, url: `${folder}/${file}`, sumsUrl: `${folder}/${sums}` };
}

/**
 * The published files of each program, by version.
 *
 * @public loaded by scripts/build/releases.mjs
 */
export const releases = {
  node: (architecture: Architecture, version: string) =>
    release(
      `https://nodejs.org/dist/v${version}`,
      `node-v${version}-linux-${nodePlatform[architecture]}.tar.gz`,
      "SHASUMS256.txt",
    ),
  etcd: (architecture: Architecture, version: string) =>
    release(
      `https://github.com/etcd-io/etcd/releases/download/v${version}`,
      `etcd-v${version}-linux-${architecture}.tar.gz`,
      "SHA256SUMS",
    ),
} as const;

/** The programs for machines of one architecture. */
export function releasesFor(
  architecture: Architecture,
  etcdVersion: string,
): Readonly<Record<"node" | "etcd", Release>> {
  return {
    node: releases.node(architecture, nodeVersion),
    etcd: releases.etcd(architecture, etcdVersion),
  };
}

/** Whether one published archive can replace another. Any Node for the same processor can run the agent, but etcd must be the exact version. */
function willDo(file: string, wanted: string): boolean {
  const [kind, wantedKind] = [file, wanted].map((each) => each.replace(/^node-v[\d.]+/, "node"));
  return kind === wantedKind;
}

/** A URL for messages, without any credentials in it. */
export function withoutKeys(url: string): string {
  return url.replace(/[?#].*$/s, "").replace(/\/\/[^/]*@/, "//");
}

/** File name at the end of a URL. */
function fileAt(url: string): string {
  return withoutKeys(url).replace(/^.*\//s, "");
}

/**
 * Fills in what a caller leaves out: the publisher's URL, and the publisher's hash. A download from elsewhere counts as the publisher's
 * archive if it has the name of a suitable one, as on a mirror. The hash of any other file has to be given.
 */
export function resolveSource(published: Release, given: ArtifactSource = {}): ArtifactSource {
  if (given.path !== undefined) {
    return given;
  }
  const url = given.url ?? published.url;
  const file = fileAt(url);
  const known = willDo(file, published.file) ? publishedSums[file] : undefined;
  return { url, sha256: given.sha256 ?? known };
}

/** Where the programs of a cluster's machines come from. */
export function sourcesOf(
  {
    artifacts,
    instanceType,
  }: {
    readonly artifacts: Readonly<Partial<Record<"node" | "etcd", ArtifactSource | undefined>>>;
    readonly instanceType: string;
  },
  etcdVersion: string,
): Readonly<Record<"node" | "etcd", ArtifactSource>> {
  const { node, etcd } = releasesFor(architectureOf(instanceType), etcdVersion);
  return { node: resolveSource(node, artifacts.node), etcd: resolveSource(etcd, artifacts.etcd) };
}

/**
 * The archive that a source's hash belongs to, if that is not the one at its URL: the hash may be left over from another version, or mixed
 * up.
 */
export function mistakenFor(
  { file }: Release,
  { url = "", sha256 }: ArtifactSource,
): string | undefined {
  const owner = Object.keys(publishedSums).find((name) => publishedSums[name] === sha256);
  return owner === undefined || owner === file || (willDo(owner, file) && fileAt(url) !== file)
    ? undefined
    : owner;
}

/** SHA-256 of some bytes, lower-case hexadecimal. */
export function sha256(bytes: Uint8Array | string): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/** Suffix for the names of resources that keep their first image. Another processor type needs another image, so it makes other resources. */
export function suffixOf(instanceType: string): string {
  const architecture = architectureOf(instanceType);
  return architecture === "amd64" ? "" : `-${architecture}`;
}

/** Architecture of an instance type: Graviton families carry a `g` after the generation (m7g, t4g, c7gn); a1 came before. */
export function architectureOf(instanceType: string): Architecture {
  return /^(a1|[a-z]+\d+g[a-z]*)\./.test(instanceType) ? "arm64" : "amd64";
}
