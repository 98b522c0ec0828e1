/** Finds the data to restore, describes what restoring it loses, and has a member prepare it. */

import type {
  AgentResponse,
  AgentCommandOptions,
} from "../../../components/contract/api/agentApi.ts";
import { describeReplayMismatch } from "../../../components/contract/api/replayMismatch.ts";
import { memberNamePattern } from "../../../components/contract/names/memberName.ts";
import { dataVolumeMountPoint } from "../../../components/contract/names/machinePaths.ts";
import { parseListedBackup } from "../aws/backups.ts";
import { callAgent } from "../remote/agentCalls.ts";
import { explainRemoteFailure, type SshSession } from "../remote/sshSession.ts";
import { requireBackupBucket, requireMember, type ClusterStackOutputs } from "../stack/outputs.ts";
import { UsageError } from "../terminal/errors.ts";
import { describeRestorePoint, parseRestorePointOptions } from "./restorePoint.ts";
import {
  copyAndFindPoint,
  describeImportedPoint,
  describePointImport,
  planPointImport,
} from "./importPoint.ts";
import {
  copyImportObjects,
  describeImportObjects,
  findImportObjects,
  openImportBuckets,
} from "./otherCluster.ts";
import { encodeRemoteCommand } from "../../../components/contract/api/agentWire.ts";
import { describeLogBeyondBucket } from "./volumes.ts";
import type { MemberRestoreReport } from "./plan.ts";

/** The options of `restore` that select the data. */
export interface RestoreSourceOptions {
  readonly copy?: string | undefined;
  readonly at?: string | undefined;
  readonly beforeRevision?: string | undefined;
  readonly from?: string | undefined;
  /** Restores even if the running generation began with this very data, or these very words. */
  readonly again?: boolean | undefined;
}

export interface RestoreSourceChoice {
  /** Tells the operator which data is restored, and what is lost. */
  readonly description: string;
  /** Says how the data differs from what the cluster had, if that is known before `prepare`. */
  readonly replayMismatch?: string | undefined;
  /** Prepares the data while the cluster serves; absent if it is chosen after the members stop. */
  readonly prepare?: () => Promise<AgentResponse<"prepare">>;
}

/** Whether the options name a source. Throws if they contradict each other, or are malformed. */
export function hasRestoreSource(options: RestoreSourceOptions): boolean {
  const restorePoint = parseRestorePointOptions(options);
  if (Number(restorePoint?.at ?? 0) > Date.now()) {
    throw new UsageError(
      `--at ${options.at ?? ""} is in the future; it is ${new Date().toISOString()}`,
    );
  }
  return (restorePoint ?? options.copy ?? options.from) !== undefined;
}

const volumeCopyPattern = new RegExp(`^(${memberNamePattern})(?:/(set-aside-[0-9A-Za-z.-]+))?$`);

export const isVolumeCopy = (copy = ""): boolean => volumeCopyPattern.test(copy);

/** Whether the source is unnamed or on a volume, so that it is known only once the members stop. */
export function isSourceChosenAfterStop(options: RestoreSourceOptions): boolean {
  return !hasRestoreSource(options) || isVolumeCopy(options.copy);
}

const allKeysLostLine = "lost: every key that this cluster has now";

/**
 * Changes no data. `worker` is the member that reads the log archive; it must be in `present`. A
 * point in another cluster's log is found in a copy, which is not made if `isPreview`.
 */
export async function findRestoreSource(
  session: SshSession,
  stack: ClusterStackOutputs,
  {
    worker,
    present,
    members,
    isPreview,
  }: {
    readonly worker: string;
    readonly present: readonly string[];
    readonly members: readonly MemberRestoreReport[];
    readonly isPreview: boolean;
  },
  options: RestoreSourceOptions,
): Promise<RestoreSourceChoice> {
  const { copy, from } = options;
  const again = options.again === true ? "yes" : undefined;
  const prepare = (what: AgentCommandOptions<"prepare", string | number>) => async () =>
    callAgent(session, worker, "prepare", { ...what, again });
  const wanted = parseRestorePointOptions(options);
  if (wanted !== undefined && from !== undefined) {
    const buckets = await openImportBuckets({ from, to: requireBackupBucket(stack) });
    const { at, "before-revision": before } = wanted;
    const request = at === undefined ? { beforeRevision: Number(before) } : { at: Number(at) };
    const first = await planPointImport(buckets, request);
    if (isPreview) {
      const description = `${describePointImport(first)}\n${allKeysLostLine}`;
      return {
        description,
        prepare: () => Promise.reject(new Error("a dry run prepares nothing")),
      };
    }
    const { uid } = buckets;
    const found = await copyAndFindPoint(first, async (listing) =>
      callAgent(session, worker, "imported-moment", { ...wanted, uid, listing }),
    );
    const { listing, point } = found;
    const { upTo, revision, mismatch } = point;
    return {
      description: `${describeImportedPoint(found)}\n${allKeysLostLine}`,
      replayMismatch: mismatch && describeReplayMismatch(mismatch),
      prepare: prepare({ uid, listing, copy: point.copy, "up-to": upTo, revision }),
    };
  }
  if (wanted !== undefined) {
    const restorePoint = await callAgent(session, worker, "moment", wanted);
    const { upTo, revision, mismatch } = restorePoint;
    const beyond = describeLogBeyondBucket(members, restorePoint);
    return {
      description: `${describeRestorePoint(restorePoint, wanted.at, beyond)}\nlost: everything that is written until the switch`,
      replayMismatch: mismatch && describeReplayMismatch(mismatch),
      prepare: prepare({ copy: restorePoint.copy, "up-to": upTo, revision }),
    };
  }
  if (from !== undefined) {
    const found = await findImportObjects({ from, to: requireBackupBucket(stack), key: copy });
    return {
      description: `takes the data of cluster ${found.uid} from ${found.from}: ${describeImportObjects(found)}\n${allKeysLostLine}\nnot known: how much more that cluster's volumes hold than its bucket`,
      prepare: async () => {
        await copyImportObjects(found);
        return prepare({ uid: found.uid, copy })();
      },
    };
  }
  const finder = members.find(({ survey }) => typeof survey !== "string" && survey.isReplayWrong);
  const replayMismatch =
    finder && `${finder.name} has found that the replay differs from what the cluster had`;
  if (copy === undefined) {
    return {
      replayMismatch,
      description:
        "restores the newest copy among the members' volumes, the backups and the log archive\nlost: writes that none of these holds",
    };
  }
  const [, holder, folder] = volumeCopyPattern.exec(copy) ?? [];
  if (holder !== undefined) {
    if (!present.includes(requireMember(stack, holder).name)) {
      throw new Error(
        `--copy ${copy}: only ${holder} can read its volume, so it has to answer, and must not be fenced`,
      );
    }
    const path = `${dataVolumeMountPoint}/${folder ?? "data"}`;
    const test = encodeRemoteCommand(["test", "-d", path], { root: true });
    const outcome = await session.run(holder, test, 30);
    if (outcome.code !== 0) {
      const isMissing = outcome.code === 1 && outcome.stderr === "";
      const cause = isMissing ? ` has no ${path}` : `: ${explainRemoteFailure(outcome)}`;
      throw new Error(`--copy ${copy}: ${holder}${cause}`);
    }
    return {
      description: `restores ${path} of ${holder}\nlost: every write that it does not hold`,
      replayMismatch: holder === finder?.name ? replayMismatch : undefined,
    };
  }
  if (!/^(backups|journal|control\/sources)\/[A-Za-z0-9/.-]{1,280}$/.test(copy)) {
    throw new UsageError(
      `--copy ${copy}: expected a key that \`etcd-cluster backup list\` shows, or a member's name`,
    );
  }
  const backup = parseListedBackup(copy);
  const end = backup === undefined ? "that" : `${backup.takenAt} (revision ${backup.revision})`;
  return {
    description: `restores ${copy}\nlost: every write after ${end}`,
    prepare: prepare({ copy }),
  };
}
