/** `runbook`: prints a section of the manual. */

import { readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { UsageError } from "../terminal/errors.ts";
import { docsFolder } from "../terminal/installation.ts";
import { exitCodes, printResult } from "../terminal/output.ts";

/** The pages that `runbook` can print from. If two sections share a name, the earlier page wins. */
function listRunbookPages(): string[] {
  return [
    "operations.md",
    ...readdirSync(join(docsFolder, "runbooks"))
      .sort()
      .map((name) => `runbooks/${name}`),
    "self-healing.md",
    "membership.md",
    "backups.md",
    "disk-space.md",
    "moving.md",
    "security.md",
    "upgrades.md",
    "internals/recovery.md",
    "internals/rolling-updates.md",
    "reference/bucket.md",
    "reference/glossary.md",
  ];
}

/** A heading and the text below it. */
export interface ManualSection {
  /** The page's path, relative to the manual's folder. */
  readonly page: string;
  /** The heading's anchor; for an alarm's runbook, that is the alarm's name. */
  readonly name: string;
  readonly isAlarm: boolean;
  /** A runbook's one-line summary: an alarm's first sentence, or `<!-- summary: … -->`. */
  readonly summary: string | undefined;
  readonly text: string;
}

/** Splits a page into sections, and strips comments, anchors and pictures. */
function parsePageSections(page: string): ManualSection[] {
  const source = readFileSync(join(docsFolder, page), "utf8");
  return source.split(/^(?=#{2,4} )/m).map((text) => {
    const [, level, title = ""] = /^(#+) (.*)/.exec(text) ?? [];
    return {
      page,
      name: title
        .toLowerCase()
        .replace(/[^a-z0-9 -]/g, "")
        .replaceAll(" ", "-"),
      isAlarm: level === "####",
      summary: (level === "####"
        ? /^[^#<\n].*?(?=\.( |$))/m
        : /(?<=^<!-- summary: ).*(?= -->)/m
      ).exec(text)?.[0],
      text: text
        .replace(/<a id="[^"]+"><\/a>|^ *<!--.*|^!\[.*|^```mermaid\n[^]*?^```$/gm, "")
        .replace(/\n{3,}/g, "\n\n")
        .trim(),
    };
  });
}

export function loadManualSections(): ManualSection[] {
  return listRunbookPages().flatMap(parsePageSections);
}

/** Turns a Markdown link into a command, a file path or a URL; undefined if it is not installed. */
function resolveManualLink(
  from: string,
  link: string,
  all: readonly ManualSection[],
): string | undefined {
  if (/^https?:/.test(link)) return link;
  const [file = "", anchor] = link.split("#");
  const page = file === "" ? from : posix.join(posix.dirname(from), file);
  const ofPage = all.filter((each) => each.page === page);
  // A link to a whole page becomes a `runbook` command only if the page has a single section.
  const target =
    anchor === undefined && ofPage.length === 1
      ? ofPage[0]
      : ofPage.find(({ name }) => name === anchor);
  if (target !== undefined && findManualSection(target.name, all) === target) {
    return `\`etcd-cluster runbook ${target.name}\``;
  }
  return page.startsWith("../") ? undefined : join(docsFolder, page);
}

/** Renders a section for the terminal: links become commands, and tables lose their padding. */
export function renderForTerminal(
  { page, text }: ManualSection,
  all: readonly ManualSection[],
): string {
  return text
    .replace(/\[([^\]]+)\]\(([^)]+)\)/g, (_, words: string, link: string) => {
      const target = resolveManualLink(page, link, all);
      return target === undefined ? words : `${words} (${target})`;
    })
    .replace(/^\|.*/gm, (row) => row.replace(/ {2,}/g, " ").replace(/-{4,}/g, "---"));
}

/** Finds a section by name. Also accepts a CloudWatch alarm's name, with cluster and member. */
export function findManualSection(
  typed: string,
  all: readonly ManualSection[],
): ManualSection | undefined {
  const wanted = typed
    .trim()
    .toLowerCase()
    .replace(/[\s_]+/g, "-")
    .replace(/-m\d$/, "");
  return (
    all.find(({ name }) => name === wanted) ??
    all.find(({ name, isAlarm }) => isAlarm && wanted.endsWith(`-${name}`))
  );
}

/** A runbook's name, and below it its summary, wrapped for 80 columns. */
function formatRunbookEntry({ name, summary = "" }: ManualSection): string {
  return [`  ${name}`, ...(summary.match(/\S.{0,72}(?= |$)|\S+/g) ?? [])].join("\n      ");
}

/** The runbooks whose names share the most pairs of letters with what was typed. */
export function suggestRunbooks(typed: string, all: readonly ManualSection[]): string[] {
  const pairs = [...typed.toLowerCase().matchAll(/(?=(\w\w))/g)].map(([, pair = ""]) => pair);
  const score = (name: string): number => pairs.filter((pair) => name.includes(pair)).length;
  const names = all.flatMap(({ name, summary }) => (summary === undefined ? [] : name));
  const best = Math.max(Math.floor(pairs.length / 2) + 1, ...names.map(score));
  return names.filter((name) => score(name) === best);
}

export function formatRunbookList(all: readonly ManualSection[]): string {
  const list = (isAlarm: boolean): string =>
    all
      .filter((each) => each.summary !== undefined && each.isAlarm === isAlarm)
      .map(formatRunbookEntry)
      .join("\n");
  return `Alarms:\n${list(true)}\n\nProcedures:\n${list(false)}`;
}

/** Lists the runbooks if no name is given. */
export function runRunbookCommand(typed: string | undefined): number {
  const all = loadManualSections();
  const section = typed === undefined ? undefined : findManualSection(typed, all);
  if (typed !== undefined && section === undefined) {
    const similar = suggestRunbooks(typed, all).join(", ");
    const hint = similar === "" ? "" : `did you mean ${similar}? `;
    throw new UsageError(
      `there is no runbook ${typed}; ${hint}\`etcd-cluster runbook\` lists them`,
    );
  }
  printResult(section === undefined ? formatRunbookList(all) : renderForTerminal(section, all));
  return exitCodes.ok;
}
