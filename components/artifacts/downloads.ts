/** Downloads the archives that the machines install, and checks their hashes. */

import { createHash, randomUUID } from "node:crypto";
import { createWriteStream } from "node:fs";
import { mkdir, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { Readable, Transform } from "node:stream";
import { pipeline } from "node:stream/promises";

import { errorMessage } from "../contract/util/errorMessage.ts";
import type { SettingProblem } from "../contract/util/problems.ts";
import {
  describeFailures,
  NonRetryableError,
  isOperationalError,
  withRetries,
} from "../contract/util/retry.ts";
import { redactUrl, type ArtifactSource } from "../plan/machine/artifacts.ts";
import { getCachePath, hashFile } from "./fileHash.ts";

const retryPolicy = { pausesMs: [1000, 3000], isTransient: isOperationalError };

/** Downloads in progress in this process, by destination path. */
const pendingDownloads = new Map<string, ReturnType<typeof download>>();

/** The cache path of a download, named by its hash. All stacks of the user share the cache. */
export function getDownloadCachePath(sha256: string): string {
  return getCachePath("downloads", sha256);
}

/**
 * Downloads the artifacts that are not cached yet, and verifies every hash. Pulumi's remote assets
 * are not used: they accept an error page as the file, and download again on every preview.
 * @returns the problems found; a download with the wrong hash is discarded
 */
export async function fetchAndVerifyArtifacts(
  sources: Readonly<Record<string, ArtifactSource>>,
  { download: mayDownload = true } = {},
): Promise<SettingProblem[]> {
  const found = Object.entries(sources)
    .filter(([, { path }]) => path !== undefined || mayDownload)
    .map(([what, source]) => fetchAndVerifyArtifact(`artifacts.${what}`, source));
  return (await Promise.all(found)).flat();
}

async function fetchAndVerifyArtifact(
  at: string,
  { path, url = "", sha256: given }: ArtifactSource,
): Promise<SettingProblem[]> {
  const file = path ?? getDownloadCachePath(given ?? "");
  const actualSha256 = hashFileIfReadable(file);
  // Accept a local file as it is if no hash was configured for it.
  const sha256 = given ?? actualSha256 ?? "";
  if (actualSha256 !== undefined && actualSha256 === sha256) {
    return [];
  }
  const hashMismatch = (rule: string): SettingProblem => ({
    path: `${at}.sha256`,
    value: sha256,
    rule,
    remedy: `compare the hash with the publisher's for this file, and correct ${at}`,
  });
  if (path !== undefined) {
    return [
      hashMismatch(
        `${path} ${actualSha256 === undefined ? "cannot be read" : `has the SHA-256 ${actualSha256}`}`,
      ),
    ];
  }
  try {
    // Share one download between all clusters of the program, which start concurrently.
    const pending =
      pendingDownloads.get(file) ?? withRetries(retryPolicy, () => download(url, file, sha256));
    pendingDownloads.set(file, pending);
    const got = await pending.finally(() => pendingDownloads.delete(file));
    return got.sha256 === sha256
      ? []
      : [
          hashMismatch(
            `the file at ${redactUrl(url)} has the SHA-256 ${got.sha256} (${got.bytes} bytes, ${got.type})`,
          ),
        ];
  } catch (error) {
    return [
      {
        path: `${at}.url`,
        value: redactUrl(url),
        rule: `it cannot be fetched: ${describeFailures(error, describeFetchError)}`,
        remedy: `try again later, or download the file yourself and set ${at}.path to it. Behind a proxy, set HTTPS_PROXY and NODE_USE_ENV_PROXY=1, which needs Node 22.21 or newer, but not 23; this is Node ${process.versions.node}`,
      },
    ];
  }
}

function hashFileIfReadable(file: string): string | undefined {
  try {
    return hashFile(file);
  } catch {
    return undefined;
  }
}

/** Downloads a file, and keeps it only if it has the expected hash. */
async function download(url: string, file: string, sha256: string) {
  const response = await fetch(url);
  if (!response.ok || response.body === null) {
    await response.body?.cancel();
    const message = `the server answers ${response.status} ${response.statusText}`.trim();
    const isTransient = response.status >= 500 || [408, 429].includes(response.status);
    throw isTransient ? new Error(message) : new NonRetryableError(message);
  }
  const hash = createHash("sha256");
  let bytes = 0;
  const count = new Transform({
    transform(chunk: Buffer, _encoding, done) {
      bytes += chunk.length;
      hash.update(chunk);
      done(null, chunk);
    },
  });
  const part = `${file}.${randomUUID()}`;
  await mkdir(dirname(file), { recursive: true });
  try {
    await pipeline(Readable.fromWeb(response.body), count, createWriteStream(part));
    const found = hash.digest("hex");
    if (found === sha256) await rename(part, file);
    return { sha256: found, bytes, type: response.headers.get("content-type") ?? "of no type" };
  } finally {
    await rm(part, { force: true });
  }
}

/** fetch only says "fetch failed"; the useful message is in the error's `cause`. */
function describeFetchError(error: unknown): string {
  const { cause } = error as Error;
  return errorMessage(cause instanceof Error ? cause : error);
}
