/** Chooses the etcd version of a new cluster whose program sets no `etcdVersion`. */

import {
  checkEtcdVersionSupported,
  defaultEtcdVersion,
} from "../../contract/limits/etcdVersions.ts";
import { getUrlFileName, type ArtifactSource } from "./artifacts.ts";
import { publishedArchiveHashes } from "./releases.ts";

/**
 * The version assumed for an archive that names none. Never change it: programs that bring such an
 * archive were written when this was the default.
 */
const unnamedArchiveEtcdVersion = "3.6.17";

/**
 * A program that brings its own archive gets that archive's version, so that it still builds the
 * same cluster after the default has moved on.
 * @param archiveStart the first bytes in a local archive, which name its top folder
 */
export function selectDefaultEtcdVersion(
  { path, url, sha256 }: ArtifactSource = {},
  archiveStart = "",
): string {
  if ((path ?? url ?? sha256) === undefined) return defaultEtcdVersion;
  const published = Object.keys(publishedArchiveHashes).find(
    (file) => publishedArchiveHashes[file] === sha256,
  );
  const fileName = path?.replace(/^.*\//s, "") ?? getUrlFileName(url ?? "");
  const named = [published ?? "", archiveStart, fileName]
    .map((name) => /etcd-v(\d+\.\d+\.\d+)/.exec(name)?.[1])
    .find((version) => version !== undefined);
  return named !== undefined && checkEtcdVersionSupported(named) === undefined
    ? named
    : unnamedArchiveEtcdVersion;
}
