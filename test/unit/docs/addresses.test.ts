/**
 * Tests that the pages and runbooks which the product names, or which an earlier release has named,
 * can be found.
 */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import {
  loadManualSections,
  renderForTerminal,
  findManualSection,
} from "../../../scripts/cli/commands/runbook.ts";
import { readPage } from "../../support/markdown.ts";
import { assertOnlyGrows, linesOf } from "../surface/goldenList.ts";
import { filesMatching, root } from "./files.ts";

const golden = (name: string): string => join(import.meta.dirname, "golden", `${name}.txt`);

function exists(address: string): boolean {
  const [page = "", anchor] = address.split("#");
  if (!existsSync(join(root, page))) return false;
  return anchor === undefined || readPage(root, page).anchors.includes(anchor);
}

/** The addresses of pages in these files. */
function addressesIn(...patterns: string[]): string[] {
  const found = filesMatching(...patterns, ":!*.md").flatMap(
    (file) =>
      readFileSync(join(root, file), "utf8").match(/\bdocs\/[\w/-]+\.md(#[a-z0-9-]+)?/g) ?? [],
  );
  return [...new Set(found)];
}

test("every page and anchor that a source file names exists", () => {
  const named = addressesIn("*.ts", "*.mjs", "*.py", "*.sh", "*.yml", "*.tsv", "Makefile");
  expect(named).toContain("docs/operations.md");
  expect(named.filter((address) => !exists(address))).toEqual([]);
});

test("every address that a release has printed still exists, because deployed alarms and agents name it", () => {
  const printed = addressesIn("components", "scripts").filter((each) => each.includes("#"));
  const released = linesOf(golden("addresses"));
  expect(released.filter((address) => !exists(address))).toEqual([]);
  assertOnlyGrows(golden("addresses"), [...released, ...printed]);
});

describe("etcd-cluster runbook", () => {
  const all = loadManualSections();
  const printed = (name: string): string => {
    const section = findManualSection(name, all);
    return section === undefined ? "" : renderForTerminal(section, all);
  };

  test("accepts every name that a release has accepted", () => {
    const names = linesOf(golden("runbooks"));
    expect(names).toContain("no-leader");
    expect(names.filter((name) => printed(name) === "")).toEqual([]);
    const listed = all.filter(({ summary }) => summary !== undefined).map(({ name }) => name);
    assertOnlyGrows(golden("runbooks"), [...names, ...listed]);
  });

  test("prints a renamed section under its former name, without markup for browsers", () => {
    expect(printed("by-hand")).toMatch(/^## Restore without a quorum\n\nUse this/);
    expect(all.filter(({ text }) => /<a id|<!--|```mermaid/.test(text))).toEqual([]);
  });

  test("turns links into commands, or into the paths of installed pages", () => {
    expect(printed("downgrade")).toContain("(`etcd-cluster runbook restore-a-backup`)");
    expect(printed("alarms")).toContain(`(${join(root, "docs/clients.md")})`);
    expect(printed("a-copy-in-another-account")).toContain("such as locked-copy, for");
  });
});
