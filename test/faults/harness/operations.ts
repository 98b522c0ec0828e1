/** Writes the measured figures into docs/reference/faults.md, when run with Node. Lines that have not run here keep their rows. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../lab/support.ts";
import { keptFaults, type Result } from "./results.ts";

const page = join(repository, "docs", "reference", "faults.md");

const begin = "<!-- figures: written by test/faults/harness/operations.ts -->";
const end = "<!-- /figures -->";

/** The table of the page. */
function operationsTable(results: readonly Result[]): string {
  const seconds = (value: number | null): string =>
    value === null ? "–" : `${value.toFixed(1)} s`;
  const rows = results.map((each) => {
    const lost =
      each.onlyOnDestroyed === 0
        ? String(each.lost)
        : `${each.lost} (and ${each.onlyOnDestroyed} held only by what was destroyed)`;
    return [
      withDeaths(each),
      each.then,
      String(each.acknowledged),
      lost,
      seconds(each.resumedSeconds),
      seconds(each.redundantSeconds),
      `\`${each.line}\``,
    ];
  });
  const header = [
    ...["fault", "what happens", "acknowledged", "lost"],
    ...["writes resumed after", "full redundancy after", "name"],
  ];
  return [header, header.map(() => "---"), ...rows]
    .map((cells) => `| ${cells.join(" | ")} |`)
    .join("\n");
}

/** For agents that had to end themselves, the points that they reached count, not the intended ones. */
function withDeaths({ what, notes }: Result): string {
  const deaths = notes["deaths"];
  if (typeof deaths !== "string") return what;
  const points = [...new Set(deaths.split(", "))].map((point) => `\`${point}\``);
  return `${what}: ${points.join(", ")}`;
}

/** The page with the rows of another table: they replace those with the same last cell, and new ones go to the end. */
export function withTable(text: string, table: string): string {
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from)
    throw new Error(`docs/reference/faults.md has no place for the figures`);
  const rowsOf = (markdown: string): string[] => markdown.match(/^\|.*$/gm) ?? [];
  const all = [...rowsOf(text.slice(from, to)).slice(2), ...rowsOf(table).slice(2)];
  const rows = new Map(all.map((row) => [row.split("|").at(-2)?.trim(), row]));
  const merged = [...rowsOf(table).slice(0, 2), ...rows.values()].join("\n");
  return `${text.slice(0, from)}${begin}\n\n${merged}\n\n${text.slice(to)}`;
}

if (import.meta.main) {
  const text = withTable(
    readFileSync(page, "utf8"),
    operationsTable(Object.values(keptFaults.read()).sort((one, other) => one.order - other.order)),
  );
  writeFileSync(page, text);
}
