/** Provides etcd's programs in each supported minor version. */

import { describe } from "node:test";
import {
  defaultLabEtcdVersion,
  ensureEtcdBuilt,
  etcdGoModules,
  getEtcdBinFolder,
  type EtcdVersion,
} from "../../../lab/toolchain/artifacts.ts";

/**
 * Whether tests that concern every minor of etcd run with all of them, as `make test-etcd` does, or
 * with the default one only.
 */
export const allMinors = process.env["ETCD_ALL_MINORS"] === "1";

/**
 * Where a version's programs are; undefined for one that is not tested now. Builds what is missing.
 */
export async function ensureEtcdPrograms(version: EtcdVersion): Promise<string | undefined> {
  if (version !== defaultLabEtcdVersion && !allMinors) return undefined;
  return getEtcdBinFolder(await ensureEtcdBuilt(version, () => undefined), version);
}

/** Where the default version's programs are. Builds them if they are missing. */
export async function ensureDefaultEtcd(): Promise<string> {
  const entry = await ensureEtcdBuilt(defaultLabEtcdVersion, () => undefined);
  return getEtcdBinFolder(entry, defaultLabEtcdVersion);
}

/** Where a version's programs are, for a test that needs this version in every suite. */
export async function ensureEtcdVersion(version: EtcdVersion): Promise<string> {
  return getEtcdBinFolder(await ensureEtcdBuilt(version, () => undefined), version);
}

/** The next minor after a version, if there is one, and its programs if it is tested now. */
export async function findNextMinor(
  version: EtcdVersion,
): Promise<{ readonly minor: string; readonly programs: string } | undefined> {
  const versions = Object.keys(etcdGoModules) as EtcdVersion[];
  const next = versions[versions.indexOf(version) + 1];
  const programs = next === undefined ? undefined : await ensureEtcdPrograms(next);
  return next === undefined || programs === undefined
    ? undefined
    : { minor: next.split(".").slice(0, 2).join("."), programs };
}

/**
 * A suite for each minor of etcd; those that are not tested now are skipped.
 *
 * @param suite gets the version and the folder of its programs
 */
export async function forEachMinor(
  suite: (version: EtcdVersion, programs: string) => void,
): Promise<void> {
  for (const version of Object.keys(etcdGoModules) as EtcdVersion[]) {
    const programs = await ensureEtcdPrograms(version);
    void describe(
      `etcd ${version}`,
      { skip: programs === undefined && "in make test-etcd" },
      () => {
        if (programs !== undefined) suite(version, programs);
      },
    );
  }
}
