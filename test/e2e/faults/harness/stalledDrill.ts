/** Holds a restore drill up. */

import {
  existsSync,
  mkdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";

/**
 * Makes the next restore drill on a machine wait, as it does for minutes with a large database.
 *
 * @param root the machine's root folder, as seen from here
 */
export function stallDrill(root: string): { hasBegun: () => boolean; release: () => void } {
  const base = "/opt/etcd-cluster/etcd";
  const current = join(root, base, "current");
  const folder = join(root, base, "stalled");
  const installed = readlinkSync(current);
  const real = resolve(base, installed);
  const pointTo = (target: string): void => {
    symlinkSync(target, `${current}.new`);
    renameSync(`${current}.new`, current);
  };
  mkdirSync(folder);
  for (const name of ["etcd", "etcdctl"]) symlinkSync(join(real, name), join(folder, name));
  const script = [
    "#!/bin/sh",
    'case "$*" in *restore*) : > "$0.begun"; while [ -e "$0.begun" ]; do sleep 1; done ;; esac',
    `exec '${real}/etcdutl' "$@"`,
  ];
  writeFileSync(join(folder, "etcdutl"), `${script.join("\n")}\n`, { mode: 0o755 });
  pointTo("stalled");
  return {
    hasBegun: () => existsSync(join(folder, "etcdutl.begun")),
    release: () => {
      pointTo(installed);
      rmSync(folder, { recursive: true });
    },
  };
}
