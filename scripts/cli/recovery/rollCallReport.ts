/** Formats what a member reports of the roll call, for a restore without a quorum. */

import type { AgentResponse } from "../../../components/contract/api/agentApi.ts";
import { formatTable } from "../terminal/table.ts";

export type RollCallReport = AgentResponse<"restore">;

/** Formats the roll call: each member's data, the candidate copies, and the chosen copy. */
export function formatRollCallReport(answer: RollCallReport): string {
  const { cluster, generation, phase, epoch, attested, unaccounted, candidates, chosen } = answer;
  const lines = [`cluster ${cluster}, generation ${generation}, ${phase}, epoch ${epoch}`, ""];
  if (attested.length > 0) {
    const rows = attested.map(({ member, data, setAside }) => [
      member,
      data === undefined ? "blank" : `${data.term}/${data.index}`,
      data?.damage ?? (data === undefined ? "-" : "intact"),
      String(setAside.length),
    ]);
    lines.push(formatTable(["MEMBER", "TERM/INDEX", "DATA", "SET ASIDE"], rows), "");
  }
  if (candidates.length === 0) lines.push("there is no copy of the data");
  else {
    const rows = candidates.map(({ name, rank, damage }) => [
      name === chosen?.name ? "->" : "",
      String(rank.generation),
      String(rank.term),
      String(rank.index),
      name,
      damage ?? "",
    ]);
    lines.push(formatTable(["", "GENERATION", "TERM", "INDEX", "COPY", "DAMAGE"], rows));
  }
  if (unaccounted.length > 0) {
    const who = unaccounted.join(", ");
    lines.push(
      "",
      `${who}: ${phase === "open" ? "will have to report its data" : "has not reported its data yet"}; fence a member that cannot answer`,
    );
  }
  return lines.join("\n");
}
