/** Reads the history as an agent next to a real etcd does, and compares it with a replay. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync } from "node:fs";
import { join } from "node:path";
import {
  createLiveRevisions,
  type LiveRevisions,
} from "../../../scripts/agent/adapters/etcd/liveRevisions.ts";
import { paths } from "../../../scripts/agent/adapters/os/paths.ts";
import {
  listKeyChanges,
  type HistoryAnswer,
  type HistoryRequest,
} from "../../../scripts/agent/history/keyChanges.ts";
import type { HistoryWorkDir } from "../../../scripts/agent/history/laterDatabase.ts";
import type { ClusterRoster } from "../../../scripts/agent/history/logWindow.ts";
import type { EtcdProcesses, Member } from "../etcd/etcdProcesses.ts";
import { writeTlsFiles } from "../etcd/tlsFlags.ts";
import type { FakeS3 } from "./fakeS3.ts";
import type { Pem } from "./testCertificates.ts";

interface ReadCluster {
  readonly etcd: EtcdProcesses;
  /** The member on whose machine the agent runs. */
  readonly member: Member;
  readonly s3: FakeS3;
  readonly record: ClusterRoster;
  readonly listener: { readonly address: string; readonly ca: string; readonly client: Pem };
}

export interface HistoryRun {
  readonly answer: HistoryAnswer;
  readonly replays: number;
  /** The keys of the objects that were downloaded. */
  readonly downloads: readonly string[];
  /** Why revisions from etcd were discarded. */
  readonly lines: readonly string[];
}

export interface PeriodReader {
  readonly live: LiveRevisions;
  /** Without `live`, the log is replayed. */
  read(
    request: HistoryRequest,
    live?: LiveRevisions,
    liveReading?: HistoryWorkDir["liveReading"],
  ): Promise<HistoryRun>;
  /** Reads with etcd's revisions, and asserts that a replay gives the same answer. */
  compare(request: HistoryRequest, live?: LiveRevisions): Promise<HistoryRun>;
}

/** Points the agent's paths at a member, so only the newest reader of a process works. */
export function createPeriodReader({
  etcd,
  member,
  s3,
  record,
  listener,
}: ReadCluster): PeriodReader {
  const tls = writeTlsFiles(join(etcd.folder, "agent-tls"), listener.client, listener.ca);
  Object.assign(paths, {
    etcdFolder: etcd.programs,
    database: join(member.data, "member", "snap", "db"),
    pkiFiles: { clientCa: tls.ca, agentCertificate: tls.certificate, agentKey: tls.key },
  });
  const read: PeriodReader["read"] = async (request, live, liveReading) => {
    const [lines, downloads]: [string[], string[]] = [[], []];
    let replays = 0;
    s3.asked = (key) => downloads.push(key);
    const folder = mkdtempSync(join(etcd.folder, "work-"));
    const answer = await listKeyChanges(s3.bucket, record, request, {
      folder,
      etcdFolder: etcd.programs,
      liveReading,
      minLogBytes: Infinity,
      log: (line) => {
        if (line.includes("from the backup on")) lines.push(line);
      },
      checkRoom: () => Promise.resolve(void (replays += 1)),
      liveRevisions: live && { ...live, uploadSeconds: 30 },
    });
    s3.asked = undefined;
    assert.deepEqual(
      readdirSync(folder).filter((name) => name.startsWith("period")),
      [],
    );
    return { answer, replays, downloads, lines };
  };
  const own = createLiveRevisions(listener.address, () => Promise.resolve());
  return {
    live: own,
    read,
    async compare(request, live = own) {
      const run = await read(request, live);
      assert.deepEqual(run.answer, (await read(request)).answer);
      return run;
    },
  };
}
