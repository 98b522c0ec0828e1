/**
 * Records each change of this member's leader, at the time that etcd's log has for it. Followers do
 * so too, because a leader may die before it has uploaded anything.
 */

import { z } from "zod";

import { EtcdEndpoint, readAgentTls } from "../adapters/etcd/client.ts";
import { searchEtcdJournal } from "../adapters/machine/etcdJournal.ts";
import { spoolEvent } from "../adapters/machine/eventSpool.ts";
import { readFileIfExists, writeFileDurably } from "../adapters/os/files.ts";
import { createDedupingLogger, describeError } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import {
  addLeaderChange,
  leadershipHistorySchema,
  parseLeaderChange,
  raftLinePrefix,
  tellLastingLoss,
  type LeaderChange,
} from "../cluster/leadershipLog.ts";

/** How long a line may take to reach the journal. A poll counts only after this time. */
const journalLagMs = 3000;

/** The log is read this often even if no poll shows a change: etcd may not answer polls at all. */
const readAtLeastEveryMs = 60_000;

/** What an agent hands on to its next process, until the machine reboots. */
const savedSchema = z.object({
  history: leadershipHistorySchema,
  readUntil: z.number(),
  generation: z.int(),
  /** Names by id, also of members that etcd no longer lists. */
  names: z.record(z.string(), z.string()),
});

type SavedLeadership = z.infer<typeof savedSchema>;

/** What the watch asks of etcd. Each call throws if it gets no answer. */
export interface LeaderSources {
  readonly poll: () => Promise<Omit<LeaderChange, "at">>;
  readonly readNames: () => Promise<Record<string, string>>;
  readonly readRaftLines: (since: number) => Promise<string[]>;
}

export function connectLeaderSources(readSelf: () => Promise<{ address: string }>): LeaderSources {
  let own: EtcdEndpoint | undefined;
  const call = async <T>(action: (endpoint: EtcdEndpoint) => Promise<T>): Promise<T> => {
    own ??= new EtcdEndpoint((await readSelf()).address, await readAgentTls(), 1000);
    try {
      return await action(own);
    } catch (error) {
      // Connect again next time, because the certificate may have changed.
      own.close();
      own = undefined;
      throw error;
    }
  };
  return {
    poll: async () => {
      const { id, leader, raftTerm } = await call((etcd) => etcd.status());
      return { self: id, leader, term: Number(raftTerm) };
    },
    readNames: async () => {
      const { members } = await call((etcd) => etcd.memberList({ linearizable: false }));
      return Object.fromEntries(members.flatMap(({ id, name }) => (name ? [[id, name]] : [])));
    },
    readRaftLines: (since) => searchEtcdJournal(raftLinePrefix, since),
  };
}

/**
 * Polls tell when to read the log, which also has the elections between two polls. They stand in
 * for it if `logLevel` leaves raft's lines out.
 */
export function createLeaderTick(sources: LeaderSources): () => Promise<void> {
  const logFailure = createDedupingLogger();
  let saved: SavedLeadership | undefined;
  let polled: LeaderChange[] = [];
  let seen = { view: "", at: 0 };
  return async () => {
    const now = Date.now();
    // The main loop reports an etcd that does not answer.
    const answer = await sources.poll().catch(() => undefined);
    const view = answer?.leader === undefined ? typeof answer : `${answer.leader} ${answer.term}`;
    saved ??= await loadSavedLeadership();
    if (view !== seen.view) {
      seen = { view, at: now };
      if (answer !== undefined) polled.push({ ...answer, at: now, isPolled: true });
    }
    const hasUntoldLoss = saved.history.loss?.isTold === false;
    const isSettled = saved.readUntil - seen.at >= journalLagMs && !hasUntoldLoss;
    if (isSettled && Math.abs(now - saved.readUntil) < readAtLeastEveryMs) return;

    const since = Math.min(saved.readUntil, now) - journalLagMs;
    const lines = await sources.readRaftLines(since).then(
      (read) => read.flatMap(parseLeaderChange),
      (error: unknown) => {
        logFailure(`cannot read the elections in etcd's log: ${describeError(error)}`);
        return [];
      },
    );
    const due = polled.filter(({ at }) => now - at >= journalLagMs);
    const changes = [...lines, ...due].sort((a, b) => a.at - b.at);
    saved = await recordChanges(saved, changes, sources, now);
    polled = polled.filter((each) => !due.includes(each));
    await writeFileDurably(paths.lastEvent("leadership"), JSON.stringify(saved));
  };
}

async function loadSavedLeadership(): Promise<SavedLeadership> {
  const text = await readFileIfExists(paths.lastEvent("leadership"));
  // If there were elections before the first process, an earlier release has recorded them.
  const start = performance.timeOrigin;
  const first = { history: { at: start }, readUntil: start, generation: 0, names: {} };
  return savedSchema.catch(first).parse(JSON.parse(text ?? "null"));
}

async function recordChanges(
  saved: SavedLeadership,
  changes: readonly LeaderChange[],
  sources: LeaderSources,
  now: number,
): Promise<SavedLeadership> {
  let { generation, names } = saved;
  // The history is ahead of the clock if that was set back.
  let history = { ...saved.history, at: Math.min(saved.history.at, Date.now() + 1) };
  if (changes.some(({ at }) => at > history.at)) {
    // Without an answer, the event has the leader's id, or the generation of the last one.
    names = { ...names, ...(await sources.readNames().catch(() => ({}))) };
    generation = (await readVolumeMarker().catch(() => undefined))?.generation ?? generation;
  }
  for (const change of changes.filter(({ at }) => at <= Date.now() + 1)) {
    const added = addLeaderChange(history, change, generation, names);
    added.events.forEach(spoolEvent);
    ({ history } = added);
  }
  const told = tellLastingLoss(history, now - journalLagMs);
  told.events.forEach(spoolEvent);
  return { history: told.history, readUntil: now, generation, names };
}
