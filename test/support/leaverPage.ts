/** Reads the numbered steps of the runbook "Someone has left". */

import { sectionsOf } from "../e2e/runbooks/rehearsals.ts";

export const leaverPage = "runbooks/someone-has-left.md";

/** A step's text, and its blocks of commands without their indentation. */
export function readLeaverStep(step: number): { text: string; blocks: string[] } {
  const text = sectionsOf(leaverPage)[1]?.text.split(/^\d+\. /m)[step] ?? "";
  const blocks = [...text.matchAll(/```console\n([^]*?) *```/g)];
  return { text, blocks: blocks.map(([, block = ""]) => block.replace(/^ {3}/gm, "")) };
}
