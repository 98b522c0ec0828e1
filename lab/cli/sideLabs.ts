/** The labs that tests start beside this one with `LABS=`, numbered from 1 to 9. */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { labState } from "../paths.ts";

/** The variables that set one of them apart. */
export function sideLab(number: number): Record<"ETCD_LAB_NAME" | "ETCD_LAB_STATE", string> {
  const name = `${process.env["ETCD_LAB_NAME"] ?? ""}${number}`;
  return { ETCD_LAB_NAME: name, ETCD_LAB_STATE: `${labState}-${name}` };
}

/** Those that run, or that an interrupted test has left. */
export function existingSideLabs(): ReturnType<typeof sideLab>[] {
  return Array.from({ length: 9 }, (_, index) => sideLab(index + 1)).filter((env) =>
    existsSync(env.ETCD_LAB_STATE),
  );
}

/** Ends them, and removes everything of them. */
export async function removeSideLabs(): Promise<void> {
  for (const env of existingSideLabs()) {
    await execa(process.execPath, [join(import.meta.dirname, "../machines/clean.ts")], { env });
    rmSync(env.ETCD_LAB_STATE, { recursive: true, force: true });
  }
}
