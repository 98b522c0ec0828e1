/** Validates etcd's version, election timeout and compaction against each other. */

import { checkEtcdVersionSupported } from "../../contract/limits/etcdVersions.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import { CompactionMode } from "./choices.ts";
import type { ResolvedClusterOptions } from "./options.ts";

export function validateEtcdSettings(options: ResolvedClusterOptions): SettingProblem[] {
  return [
    ...validateEtcdVersion(options),
    ...validateElectionTimeout(options),
    ...validateCompaction(options),
  ];
}

function validateEtcdVersion({ etcdVersion: value }: ResolvedClusterOptions): SettingProblem[] {
  const problem = value === undefined ? undefined : checkEtcdVersionSupported(value);
  return problem === undefined ? [] : [{ path: "etcdVersion", value, ...problem }];
}

function validateElectionTimeout({
  electionTimeoutMs,
  heartbeatIntervalMs,
}: ResolvedClusterOptions): SettingProblem[] {
  // An election timeout below its own minimum is reported by the range check, so the heartbeat is
  // not blamed too.
  return electionTimeoutMs >= 5 * heartbeatIntervalMs || electionTimeoutMs < 500
    ? []
    : [
        {
          path: "heartbeatIntervalMs",
          value: heartbeatIntervalMs,
          rule: `etcd does not start unless electionTimeoutMs, which is ${electionTimeoutMs}, is at least five heartbeats`,
          remedy: "raise electionTimeoutMs, or lower this to at most",
          instead: String(Math.floor(electionTimeoutMs / 5)),
        },
      ];
}

function validateCompaction({
  compaction: { mode, ...given },
}: ResolvedClusterOptions): SettingProblem[] {
  const owners = [
    ["retentionMinutes", CompactionMode.periodic],
    ["retentionRevisions", CompactionMode.revision],
  ] as const;
  const unused = owners
    .filter(([field, owner]) => given[field] !== undefined && mode !== owner)
    .map(([field, owner]): SettingProblem => ({
      path: `compaction.${field}`,
      value: given[field],
      rule: `it is for the mode ${owner}, and the mode is ${mode}`,
      remedy: "leave it out",
      command: "rm",
    }));
  return mode === CompactionMode.revision && given.retentionRevisions === undefined
    ? [
        ...unused,
        {
          path: "compaction.retentionRevisions",
          value: undefined,
          rule: "the mode revision needs the number of revisions to keep",
          remedy: "give one, such as",
          instead: "10000",
        },
      ]
    : unused;
}
