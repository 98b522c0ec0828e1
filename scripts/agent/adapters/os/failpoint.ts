/** Lets tests kill the agent at named points. */

import { readFileSync, rmSync, writeFileSync } from "node:fs";

import { paths } from "./paths.ts";

/**
 * Points at which a test can end this process, before and after every effect: `<action>:<step>:before` or `…:after`. They are named in a
 * file under /run, one per line, which only root can write. A name is removed before the process ends, so that it takes effect once.
 * Without the file, a point costs one failed open.
 */
export function failpoint(name: string): void {
  let wanted: string[];
  try {
    wanted = readFileSync(paths.dieAt, "utf8").trim().split("\n");
  } catch {
    return;
  }
  if (wanted.includes(name)) {
    const left = wanted.filter((each) => each !== name);
    if (left.length === 0) {
      rmSync(paths.dieAt, { force: true });
    } else {
      writeFileSync(paths.dieAt, `${left.join("\n")}\n`);
    }
    process.stderr.write(`ending at this failpoint: ${name}\n`);
    process.kill(process.pid, "SIGKILL");
  }
}

/** One effect between its two points. */
export async function step<T>(name: string, effect: () => Promise<T>): Promise<T> {
  failpoint(`${name}:before`);
  const result = await effect();
  failpoint(`${name}:after`);
  return result;
}
