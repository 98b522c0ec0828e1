/** Tests that the links, make targets and files which pages name exist. */

import { existsSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";

import { readTestSuites } from "../../../scripts/build/testRunner/suites.ts";
import { readPage } from "../../support/markdown.ts";
import { filesMatching, root } from "./files.ts";

const paths = filesMatching("*.md");
const pages = paths.map((path) => readPage(root, path));
const anchorsOf = new Map(pages.map(({ path, anchors }) => [path, anchors]));

const makefile = readFileSync(join(root, "Makefile"), "utf8");
const targets = [
  ...[...makefile.matchAll(/^([a-z-]+):/gm)].map(([, name]) => name),
  ...readTestSuites(root).map(({ name }) => `test-${name}`),
];

/** What is wrong with a link of a page, if anything. */
function broken(from: string, link: string): string | undefined {
  if (/^(https?|mailto):/.test(link)) return undefined;
  const [file = "", anchor] = link.split("#");
  const linked = file === "" ? from : normalize(join(dirname(from), file));
  // The package's README links to the built copy of the manual, which may be out of date.
  const target = linked.replace("components/dist/cli/docs/", "docs/");
  if (!existsSync(join(root, target))) return `${link}: there is no ${target}`;
  if (anchor === undefined || anchorsOf.get(target)?.includes(anchor) === true) return undefined;
  return `${link}: ${target} has no heading ${anchor}`;
}

/** Commands in a page's blocks and between its backticks. */
function commands({ blocks, spans }: (typeof pages)[number]): string[] {
  const lines = blocks
    .filter(({ language }) => ["sh", "console", ""].includes(language))
    .flatMap(({ text }) => text.replaceAll("\\\n", " ").split("\n"));
  return [...lines, ...spans];
}

/**
 * Targets of make that a line names. Options may come before one; what is in quotes is an argument.
 */
function madeBy(line: string): string[] {
  return [
    ...line.matchAll(/(?:^|[\s(;|])make((?: +-[a-zA-Z]+)* +)([a-z][a-z-]*)(?=$|[\s);|"`])/g),
  ].map(([, , target = ""]) => target);
}

test("there are pages", () => {
  expect(paths).toEqual(
    expect.arrayContaining(["README.md", "CONTRIBUTING.md", "docs/internals/architecture.md"]),
  );
});

test.each(pages.map((page) => [page.path, page] as const))(
  "%s: its links lead somewhere",
  (_, page) => {
    expect(page.links.flatMap((link) => broken(page.path, link) ?? [])).toEqual([]);
  },
);

test.each(pages.map((page) => [page.path, page] as const))(
  "%s: every make target that it names exists",
  (_, page) => {
    const named = commands(page).flatMap(madeBy);
    expect(named.filter((target) => !targets.includes(target))).toEqual([]);
  },
);

test("ssh with a key offers no others: with six of an agent's, sshd has enough", () => {
  const lines = pages.flatMap(commands).filter((line) => /\bssh .*-i /.test(line));
  expect(lines.length).toBeGreaterThan(1);
  expect(lines.filter((line) => / -i \S+ (?!-o IdentitiesOnly=yes )/.test(line))).toEqual([]);
});

const forContributors = paths.filter((path) =>
  /^(CONTRIBUTING|(lab|test)\/README|docs\/(contributing|internals)\/|docs\/upgrades)/.test(path),
);

describe.each(forContributors)("%s", (path) => {
  const page = readPage(root, path);
  const folders = /^(components|scripts|lab|test|docs|tools|examples|\.ci|\.github)\//;

  test("every file that it names exists", () => {
    const words = commands(page)
      .flatMap((line) => line.split(/[\s'"=,]+/))
      .filter((word) => folders.test(word) && !/[<*{…]/.test(word));
    expect(words.filter((word) => !existsSync(join(root, word)))).toEqual([]);
  });

  test("every variable that it hands to make is known to the Makefile", () => {
    const known = [...makefile.matchAll(/^option_names := (.*)$/gm)]
      .flatMap(([, names = ""]) => names.split(/[\s?=]+/))
      .concat("UPDATE_GOLDEN", "RUNBOOK");
    const given = commands(page)
      .filter((line) => /\bmake /.test(line))
      .flatMap((line) => [...line.matchAll(/\b([A-Z][A-Z_]+)=/g)].map(([, name = ""]) => name));
    expect(given.filter((name) => !known.includes(name))).toEqual([]);
  });
});
