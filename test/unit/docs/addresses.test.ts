/** Tests that the pages and anchors which the product names exist, and how runbooks are printed. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import {
  loadManualSections,
  renderForTerminal,
  findManualSection,
} from "../../../scripts/cli/commands/runbook.ts";
import { readPage } from "../../support/markdown.ts";
import { filesMatching, root } from "./files.ts";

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
  const sources = ["*.ts", "*.mjs", "*.py", "*.sh", "*.yml", "*.tsv", "Makefile"];
  const named = addressesIn("components", "scripts", ...sources);
  expect(named).toContain("docs/operations.md");
  expect(named.filter((address) => !exists(address))).toEqual([]);
});

describe("etcd-cluster runbook", () => {
  const all = loadManualSections();
  const printed = (name: string): string => {
    const section = findManualSection(name, all);
    return section === undefined ? "" : renderForTerminal(section, all);
  };

  test("prints a section without markup for browsers", () => {
    expect(printed("restore-without-a-quorum")).toMatch(/^## Restore without a quorum\n\n\w/);
    expect(all.filter(({ text }) => /<a id|<!--|```mermaid/.test(text))).toEqual([]);
  });

  test("turns links into commands, or into the paths of installed pages", () => {
    expect(printed("downgrade")).toContain("(`etcd-cluster runbook restore-a-backup`)");
    expect(printed("alarms")).toContain(`(${join(root, "docs/clients.md")})`);
    expect(printed("a-copy-in-another-account")).toContain("such as locked-copy, for");
  });
});
