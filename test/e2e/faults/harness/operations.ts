/** Writes the measured figures into docs/reference/faults.md, when run with Node. Lines that have not run here keep their rows. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { format, resolveConfig } from "prettier";
import { repository } from "../../lab/support.ts";
import { keptFaults, longestGapSeconds, type Result } from "./results.ts";

const page = join(repository, "docs", "reference", "faults.md");

const begin = "<!-- figures: written by test/e2e/faults/harness/operations.ts -->";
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
      seconds(longestGapSeconds(each)),
      seconds(each.redundantSeconds),
      `\`${each.line}\``,
    ];
  });
  const header = [
    "fault",
    "what happens",
    "acknowledged",
    "lost",
    "longest gap in writes",
    "all healthy after",
    "name",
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

/** The page with the rows of some results: they replace those of the same name, new ones go to the end, and all others stay. */
export function withFigures(text: string, results: readonly Result[]): string {
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from)
    throw new Error(`docs/reference/faults.md has no place for the figures`);
  const rowsOf = (markdown: string): string[] => markdown.match(/^\|.*$/gm) ?? [];
  const [header = "", rule = "", ...measured] = rowsOf(operationsTable(results));
  const [oldHeader = header, , ...kept] = rowsOf(text.slice(from, to));
  if (oldHeader.replaceAll(/ +/g, " ") !== header) {
    throw new Error(
      `docs/reference/faults.md has other columns than ${header}: convert its rows, or delete the table`,
    );
  }
  const rows = new Map([...kept, ...measured].map((row) => [row.split("|").at(-2)?.trim(), row]));
  const merged = [header, rule, ...rows.values()].join("\n");
  return `${text.slice(0, from)}${begin}\n\n${merged}\n\n${text.slice(to)}`;
}

if (import.meta.main) {
  const results = Object.values(keptFaults.read()).sort((one, other) => one.order - other.order);
  const text = withFigures(readFileSync(page, "utf8"), results);
  writeFileSync(page, await format(text, { ...(await resolveConfig(page)), filepath: page }));
}
