/** Reads how far this member's log reaches, for the plan of a restore. */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { readLastApplied } from "../adapters/datadir/database.ts";
import { readWalOrEmpty } from "../adapters/datadir/wal/log.ts";
import { withEtcdClient } from "../adapters/etcd/client.ts";
import { paths } from "../adapters/os/paths.ts";
import { readVolumeMarker } from "../adapters/volume/filesystem.ts";
import { findLastEntryId } from "../cluster/logPosition.ts";

/** Undefined for a volume without data. Reading the files is slow, so a serving etcd is asked. */
export async function readOwnLogEnd(address: string): Promise<AgentResponse<"survey">["log"]> {
  const generation = (await readVolumeMarker())?.generation;
  if (generation === undefined) return undefined;
  const status = await withEtcdClient(address, 2000, (etcd) => etcd.status()).catch(
    () => undefined,
  );
  if (status?.leader !== undefined) {
    const { raftTerm, raftIndex, raftAppliedIndex } = status;
    const applied = Number(raftAppliedIndex);
    return { generation, term: Number(raftTerm), index: Number(raftIndex), applied };
  }
  const saved = await readLastApplied(paths.data);
  const { term, index } = findLastEntryId(await readWalOrEmpty(paths.data), saved);
  return {
    generation,
    term: Number(term),
    index: Number(index),
    applied: Number(saved?.index ?? 0),
  };
}
