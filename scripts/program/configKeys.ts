/** Finds stack config keys that are meant for the cluster but would never reach it. */

import type { SettingProblem } from "../../components/contract/util/problems.ts";
import { suggestSettingName } from "../../components/plan/settings/parse.ts";
import { settingsTable } from "../../components/plan/settings/table.ts";

export const configNamespace = "etcd-cluster";

/** Maps a setting to its config key: `backup.keepDays` becomes `etcd-cluster:backup.keepDays`. */
export function toStackConfigKey(path: string): string {
  return path === "region" ? "aws:region" : `${configNamespace}:${path}`;
}

/**
 * Reports a config key that is in the wrong namespace or was set without `--path`. Returns
 * undefined for well-formed keys and for keys of other packages.
 * @param project the project's name, which Pulumi uses as the default namespace
 */
export function checkConfigKey(key: string, project: string): SettingProblem | undefined {
  const [space = "", name = ""] = key.split(/:(.*)/s);
  const meant = suggestSettingName(name, settingsTable);
  const common = { path: key, command: "rm" } as const;
  if (space === configNamespace && meant === "region") {
    return { ...common, rule: "the region is the AWS provider's", remedy: "set aws:region" };
  }
  if (space === configNamespace && /[.[]/.test(name)) {
    return {
      ...common,
      rule: "this is one key with the whole path as its name, because it was set without --path",
      remedy: "remove it, and run `pulumi config set --path` with the same key",
    };
  }
  const isOurs =
    meant !== undefined ||
    suggestSettingName(name.replace(/[.[].*/s, ""), settingsTable) !== undefined;
  // The project and aws namespaces have their own keys, so flag only names of our settings
  // there.
  const isMisplaced = [project, "aws"].includes(space)
    ? isOurs
    : /etcd|ectd|etdc|^cluster$/i.test(space);
  return space === configNamespace || key === "aws:region" || !isMisplaced
    ? undefined
    : {
        ...common,
        rule: `the cluster reads no settings from the namespace ${space}`,
        remedy: isOurs
          ? `remove it, and set ${toStackConfigKey(meant ?? name)}`
          : `remove it; the cluster's settings begin with ${configNamespace}:`,
      };
}
