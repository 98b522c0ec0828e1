/** Finds the keys of a stack's config that are meant for the cluster, and would not reach it. */

import type { Problem } from "../../components/contract/problems.ts";
import { meantBy } from "../../components/plan/settings/parse.ts";
import { settings } from "../../components/plan/settings/table.ts";

/** The namespace of the cluster's settings. */
export const namespace = "etcd-cluster";

/** The key of a setting: `backup.keepDays` is `etcd-cluster:backup.keepDays` in the stack's config. */
export function configPath(path: string): string {
  return path === "region" ? "aws:region" : `${namespace}:${path}`;
}

/**
 * What is wrong with a key as a whole; undefined for one of the cluster's plain names, and for what belongs to others.
 * @param project the project's name, which Pulumi puts before keys without a namespace
 */
export function keyProblem(key: string, project: string): Problem | undefined {
  const [space = "", name = ""] = key.split(/:(.*)/s);
  const meant = meantBy(name, settings);
  const common = { path: key, command: "rm" } as const;
  if (space === namespace && meant === "region") {
    return { ...common, rule: "the region is the AWS provider's", remedy: "set aws:region" };
  }
  if (space === namespace && /[.[]/.test(name)) {
    return {
      ...common,
      rule: "this is one key with the whole path as its name, because it was set without --path",
      remedy: "remove it, and run `pulumi config set --path` with the same key",
    };
  }
  const isOurs =
    meant !== undefined || meantBy(name.replace(/[.[].*/s, ""), settings) !== undefined;
  // These two have keys of their own.
  const isAstray = [project, "aws"].includes(space)
    ? isOurs
    : /etcd|ectd|etdc|^cluster$/i.test(space);
  return space === namespace || key === "aws:region" || !isAstray
    ? undefined
    : {
        ...common,
        rule: `the cluster reads no settings from the namespace ${space}`,
        remedy: isOurs
          ? `remove it, and set ${configPath(meant ?? name)}`
          : `remove it; the cluster's settings begin with ${namespace}:`,
      };
}
