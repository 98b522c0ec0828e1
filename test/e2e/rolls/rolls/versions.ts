/** Upgrades and downgrades of etcd under load. */

import assert from "node:assert/strict";

import {
  defaultLabEtcdVersion,
  type BuildableEtcdVersion,
} from "../../../../lab/toolchain/artifacts.ts";
import { on } from "../../faults/harness/machine.ts";
import { bringTo, roll, rolls, type Roll } from "../harness/roll.ts";
import type { Settings } from "../harness/stack.ts";
import { membersChange } from "./flags.ts";
import { addSystemCallRoll } from "./systemCalls.ts";

/** The settings of a stack that runs another version. */
export const versionSettings = (version: BuildableEtcdVersion): Settings => ({
  "etcd-cluster:etcdVersion": version,
});

/** Another version of etcd on every machine. */
export function versionChange(
  version: BuildableEtcdVersion,
): Pick<Roll, "change" | "preview"> & Required<Pick<Roll, "check">> {
  return {
    change: () => versionSettings(version),
    preview: [
      ...membersChange(3),
      { op: "replace", resource: /^aws:s3\/\S+ etcd-backup-artifact-etcd$/, count: 1 },
      { op: "update", resource: /^aws:s3\/\S+ etcd-backup-description$/, count: 1 },
    ],
    check: async ({ stack, note }) => {
      for (const member of await stack.cluster.members()) {
        const { stdout } = await on(member, ["/opt/etcd-cluster/etcd/current/etcd", "--version"]);
        assert.match(stdout, new RegExp(`^etcd Version: ${version.replaceAll(".", "\\.")}$`, "m"));
      }
      note("etcd", version);
    },
  };
}

/** One step to a version. Every way leads through 3.6.17, which is one step from all others. */
export function towards(version: BuildableEtcdVersion): (now: Settings) => Settings {
  return (now) => {
    const present = now["etcd-cluster:etcdVersion"] ?? defaultLabEtcdVersion;
    if (present === version) return {};
    return versionSettings(present === "3.6.17" ? version : "3.6.17");
  };
}

function versionRoll(
  name: string,
  what: string,
  from: BuildableEtcdVersion,
  to: BuildableEtcdVersion,
): void {
  roll({ ...versionChange(to), name, what, given: towards(from) });
}

/**
 * Down from the default to the oldest minor and up again, with a patch upgrade on the way.
 */
export function versionRolls(): void {
  addSystemCallRoll("filter-newest", towards(defaultLabEtcdVersion));
  versionRoll(
    "down-3.6",
    "back from 3.7 to 3.6: etcd is told first",
    defaultLabEtcdVersion,
    "3.6.17",
  );
  roll({
    ...versionChange("3.6.17"),
    name: "patch",
    what: "a newer patch of the same minor",
    given: towards("3.6.14"),
  });
  versionRoll("down-3.5", "back to the minor before: etcd is told first", "3.6.17", "3.5.36");
  addSystemCallRoll("filter-oldest", towards("3.5.36"));
  rolls.step("skip", async () => {
    const stack = await rolls.lab();
    await bringTo(stack, towards("3.5.36"));
    const before = stack.settings;
    stack.set(versionSettings(defaultLabEtcdVersion));
    const message = await stack.refusedPreview();
    stack.set(before);
    assert.match(
      message,
      /etcd can change by one minor version at a time, and this is an upgrade from 3\.5\.36/,
    );
  });
  versionRoll("up-3.6", "from 3.5 to 3.6", "3.5.36", "3.6.17");
  versionRoll(
    "up-3.7",
    "from 3.6 to 3.7; after up-3.6, with entries of 3.5 in the log",
    "3.6.17",
    defaultLabEtcdVersion,
  );
}
