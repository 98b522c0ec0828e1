/** Reads the renewal job and the client's recipe from the files that ship them. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { readPage } from "./markdown.ts";

const root = join(import.meta.dirname, "../..");
const manual = "docs/renewals.md";

/** The page's code block that begins with `start`. */
export function readBlock(start: string, page = manual): string {
  const block = readPage(root, page).blocks.find(({ text }) => text.startsWith(start));
  return block?.text ?? assert.fail(`no block of ${page} begins with ${start}`);
}

export function readJobCommand(page = manual): string {
  return readBlock("ETCD_CLUSTER_RENEW_ONLY=", page).trim();
}

export function listJobTargets(page = manual): string[] {
  return [...readJobCommand(page).matchAll(/--target '(.+?)'/g)].map(([, target = ""]) => target);
}

/** The systemd unit's commands as shell lines, with its variables except `PATH`. */
export function listUnitCommands(key = "ExecStart"): string[] {
  const unit = readFileSync(join(root, "examples/scheduled-up/etcd-renewal.service"), "utf8");
  const variables = unit.match(/(?<=^Environment=)(?!PATH=).+/gm) ?? [];
  const commands = unit.match(RegExp(`(?<=^${key}=/usr/bin/env ).+`, "gm")) ?? [];
  return commands.map((command) => [...variables, command].join(" "));
}
