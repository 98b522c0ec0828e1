/** Prints a section of the manual. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../terminal/errors.ts";
import { pagesFolder } from "../terminal/installation.ts";
import { exitCodes, print } from "../terminal/output.ts";

/** The pages whose sections can be printed; of two sections with one name, the first page's counts. */
const pages = ["operations", "membership", "backups", "moving", "security", "upgrades"];

/** A heading and the text below it. */
export interface Section {
  /** Its anchor, which for an alarm is the alarm's name. */
  readonly name: string;
  readonly isAlarm: boolean;
  readonly text: string;
}

/** The sections of a page, without what only rehearses an incident in the lab. */
function sectionsOf(page: string): Section[] {
  return page
    .replace(/^\*\*Lab only\*\*.*\n\n```sh\n[^]*?^```\n\n/gm, "")
    .replace(/^.*# lab only\n|^<!--.*\n/gm, "")
    .split(/^(?=#{2,4} )/m)
    .slice(1)
    .map((text) => {
      const [, level, title = ""] = /^(#+) (.*)/.exec(text) ?? [];
      const name = title
        .toLowerCase()
        .replace(/[^a-z0-9 -]/g, "")
        .replaceAll(" ", "-");
      return { name, isAlarm: level === "####", text: text.trim() };
    });
}

/** All sections that the command can print. */
export function allSections(): Section[] {
  return pages.flatMap((page) => sectionsOf(readFileSync(join(pagesFolder, `${page}.md`), "utf8")));
}

/** A section for the terminal: links become the commands that print them, and tables lose their padding. */
function forTerminal({ text }: Section, all: readonly Section[]): string {
  return text
    .replace(
      /\[([^\]]+)\]\(([^)#]*)(?:#([^)]+))?\)/g,
      (_, words: string, page: string, anchor?: string) => {
        if (all.some(({ name }) => name === anchor))
          return `${words} (\`etcd-cluster runbook ${anchor}\`)`;
        return /^\w+\.md$/.test(page) ? `${words} (${join(pagesFolder, page)})` : words;
      },
    )
    .replace(/^\|.*/gm, (row) => row.replace(/ {2,}/g, " ").replace(/-{4,}/g, "---"));
}

/** The section that is meant. An alarm may be named as in CloudWatch: after its cluster, and before its member. */
function sectionNamed(typed: string, all: readonly Section[]): Section | undefined {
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

/** Runs the command `runbook`; without a name it lists them. Returns its exit code. */
export function runbook(typed: string | undefined): number {
  const all = allSections();
  const names = (isAlarm: boolean): string =>
    [
      ...new Set(all.filter((each) => each.isAlarm === isAlarm).map(({ name }) => `  ${name}`)),
    ].join("\n");
  const section = typed === undefined ? undefined : sectionNamed(typed, all);
  if (typed !== undefined && section === undefined) {
    throw new UsageError(`there is no runbook ${typed}; \`etcd-cluster runbook\` lists them`);
  }
  print(
    section === undefined
      ? `Alarms:\n${names(true)}\n\nProcedures and explanations:\n${names(false)}`
      : forTerminal(section, all),
  );
  return exitCodes.ok;
}
