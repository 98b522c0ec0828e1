/** The agent's functions that read the past from the log archive, bundled as the agent is. */

import { bundleAndLoad } from "./agentLibrary.ts";
import type { agent, Backup } from "./archiveSupport.ts";

type Bucket = InstanceType<typeof agent.Bucket>;

interface WorkDir {
  readonly folder: string;
  readonly etcdFolder: string;
  readonly log: (line: string) => void;
  readonly prunes?: boolean;
}

interface Cluster {
  readonly generation: number;
  readonly roster: readonly { readonly name: string }[];
}

/** What `findRestorePoint` answers. */
export interface RestorePoint {
  readonly copy: string;
  readonly upTo: number;
  readonly revision: number;
  readonly lost: { readonly revisions: number; readonly keys: number; readonly since?: number };
}

interface Change {
  readonly key: string;
  readonly deleted: boolean;
  readonly value?: Buffer;
  readonly lease?: bigint;
}

interface Revision {
  readonly revision: number;
  readonly changes: readonly Change[];
  readonly first: { readonly index: number; readonly at: number };
  readonly last: { readonly index: number; readonly at: number };
  readonly user?: string;
}

interface Library extends Pick<typeof agent, "Bucket"> {
  findRestorePoint(
    bucket: Bucket,
    cluster: Cluster,
    options: { readonly beforeRevision: number } | { readonly at: number },
    workDir: WorkDir,
  ): Promise<RestorePoint>;
  listLogWindow(bucket: Bucket, cluster: Cluster, backup: Backup, upTo: number): Promise<object>;
  fetchLaterDatabase(sources: object, window: object): Promise<object | undefined>;
  readHistory(
    bucket: Bucket,
    window: object,
    workDir: WorkDir,
    keeping?: object,
    later?: object,
  ): Promise<{ readonly revisions: readonly Revision[] }>;
  readPastKeys(
    ...args: [Bucket, Cluster, object, WorkDir]
  ): Promise<{ readonly keys: readonly { key: string; value: string; lease: string }[] }>;
  listKeyChanges(
    bucket: Bucket,
    cluster: Cluster,
    request: { readonly since: number; readonly prefix: string; readonly values: boolean },
    workDir: WorkDir,
  ): Promise<{
    readonly changes: readonly { readonly revision: number; readonly value?: string }[];
    readonly missing: readonly object[];
  }>;
  readRevisionsAfter(
    file: string,
    revision: number,
    keeps: (key: string) => boolean,
  ): Promise<readonly Omit<Revision, "first" | "last">[]>;
  recoverFromArchive(
    bucket: Bucket,
    backup: Backup,
    upTo: Backup["rank"],
    workDir: WorkDir,
    part: { readonly upTo: number; readonly portionEntries?: number },
  ): Promise<{ readonly recovered?: { readonly file: string; readonly revision: bigint } }>;
  readonly BboltReader: {
    with<T>(
      file: string,
      action: (bolt: {
        bucket(name: string): Promise<{ items(): Promise<{ readonly key: Buffer }[]> } | undefined>;
      }) => Promise<T>,
    ): Promise<T>;
  };
}

/** The bundled functions. */
export const library = bundleAndLoad([
  "scripts/agent/adapters/aws/s3",
  "scripts/agent/adapters/datadir/bbolt",
  "scripts/agent/adapters/datadir/revisions",
  "scripts/agent/archive/replay",
  "scripts/agent/history/laterDatabase",
  "scripts/agent/history/logWindow",
  "scripts/agent/history/readHistory",
  "scripts/agent/history/keyChanges",
  "scripts/agent/history/restorePoint",
  "scripts/agent/history/pastKeys",
]) as Library;
