/** Pastes the runbooks' blocks, unchanged, into a shell in the program's folder. */

import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { runInThisContext } from "node:vm";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { readLeaverStep } from "../../../support/leaverPage.ts";
import { must } from "../../lab/support.ts";
import { readSteps } from "../../runbooks/rehearsals.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { changeSettings } from "./shop.ts";

/** Answers the commands' questions. `status` exits with 3 under the alarms that restarts raise. */
const answers = `
pulumi() { if [ "$1" = up ]; then command pulumi "$@" --yes --skip-preview; else command pulumi "$@"; fi; }
etcd-cluster() {
  case $1 in
    fence | restart) command etcd-cluster "$@" --confirm shop ;;
    status) command etcd-cluster "$@" || test $? = 3 ;;
    *) command etcd-cluster "$@" ;;
  esac
}
`;

async function pasteBlock(stack: ExampleStack, block: string, input = ""): Promise<string> {
  const packed = join(dirname(stack.folder), "node_modules/.bin");
  const PATH = [packed, stack.environment["PATH"], await ensureDefaultEtcd()].join(":");
  const place = { cwd: stack.folder, env: { ...stack.environment, PATH }, timeoutSeconds: 1800 };
  return (await must("bash", ["-euc", answers + block], { ...place, input })).stdout;
}

/** Pastes the commands of a step of "Someone has left", and returns their output. */
export async function pasteStep(stack: ExampleStack, step: number, input = ""): Promise<string> {
  const [block] = readLeaverStep(step).blocks;
  assert.ok(block, `step ${step} has no commands`);
  return pasteBlock(stack, block, input);
}

/** Follows the runbook that a step links to: changes its arguments, and pastes its commands. */
export async function followLinkOfStep(
  stack: ExampleStack,
  step: number,
  afterBlock: () => Promise<unknown>,
): Promise<void> {
  const [, link = ""] = /\]\((.+?)\)/.exec(readLeaverStep(step).text) ?? [];
  for (const { args, commands } of readSteps(`runbooks/${link}`)) {
    if (args.length > 0) {
      await changeSettings(stack, runInThisContext(`({${args.join("\n")}\n})`) as object);
    } else {
      await pasteBlock(stack, commands);
      await afterBlock();
    }
  }
}
