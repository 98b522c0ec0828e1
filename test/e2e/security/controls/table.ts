/** The tables of docs/reference/controls.md, made from the controls themselves. */

import type { Control } from "./control.ts";
import { machineControls } from "./machine.ts";
import { resourceControls } from "./resources.ts";
import { questions } from "../questions/all.ts";
import { Asker } from "../questions/question.ts";

const begin = (name: string): string => `<!-- ${name}: from test/e2e/security -->`;
const end = (name: string): string => `<!-- /${name} -->`;

function table<Subject>(controls: readonly Control<Subject>[]): string {
  const cell = (text: string): string => text.replaceAll("|", "\\|");
  const rows = controls.map(({ id, what, sources, mutants }) =>
    [id, what, sources.join(", "), Object.keys(mutants).join("; ")].map(cell),
  );
  return [
    ["control", "requirement", "source", "mutants that it detects"],
    ["---", "---", "---", "---"],
    ...rows,
  ]
    .map((cells) => `| ${cells.join(" | ")} |`)
    .join("\n");
}

const people: Readonly<Record<Asker, string>> = {
  member: "A member's machine",
  memberAlone: "A member's machine, even without the bucket's policy,",
  bastion: "The bastion",
  administrator: "The account's administrator",
  scaling: "EC2 Auto Scaling",
  alarms: "CloudWatch's alarms",
  stranger: "An administrator of another account",
};

function answers(): string {
  const all = Object.values(questions).flat();
  return Object.values(Asker)
    .flatMap((as) => {
      const own = all.filter((question) => question.as === as);
      const list = (allowed: boolean): string =>
        own
          .filter((question) => question.allowed === allowed)
          .map(({ what }) => what)
          .join("; ");
      const lines = [
        list(false) === "" ? "" : `- ${people[as]} may not: ${list(false)}.`,
        list(true) === "" ? "" : `- ${people[as]} may: ${list(true)}.`,
      ];
      return lines.filter((line) => line !== "");
    })
    .join("\n");
}

/** The generated parts of the page, by their names. */
const parts: Readonly<Record<string, () => string>> = {
  resources: () => table(resourceControls),
  machines: () => table(machineControls),
  answers,
};

/** The page with its generated parts as they are now. */
export function withParts(page: string): string {
  return Object.entries(parts).reduce((text, [name, make]) => {
    const from = text.indexOf(begin(name));
    const to = text.indexOf(end(name));
    if (from < 0 || to < from)
      throw new Error(`docs/reference/controls.md has no place for ${name}`);
    return `${text.slice(0, from)}${begin(name)}\n\n${make()}\n\n${text.slice(to)}`;
  }, page);
}
