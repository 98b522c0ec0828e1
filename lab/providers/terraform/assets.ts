/** Turns Pulumi's assets into the files that a Terraform provider reads. */

import { createHash } from "node:crypto";
import { rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

import { Asset, revealAll, type Values } from "../shared/value.ts";

/** An asset's file. Its name follows the content, so a provider sees a change exactly when the content changes. */
export function assetFile(urn: string, { hash }: Asset): string {
  const name = createHash("sha256").update(`${urn} ${hash}`).digest("hex");
  return join(tmpdir(), `etcd-cluster-asset-${process.pid}-${name}`);
}

/** Runs an action while the files of a resource's assets exist. */
export async function withAssetFiles<T>(
  urn: string,
  inputs: Values,
  action: () => Promise<T>,
): Promise<T> {
  const assets = Object.values(revealAll(inputs)).filter((value) => value instanceof Asset);
  try {
    for (const asset of assets) await write(assetFile(urn, asset), asset);
    return await action();
  } finally {
    for (const asset of assets) await rm(assetFile(urn, asset), { force: true });
  }
}

async function write(file: string, { path, uri, text = "" }: Asset): Promise<void> {
  if (path !== undefined) return symlink(resolve(path), file);
  // As in Pulumi's own providers, an error page is a file like any other.
  const content = uri === undefined ? text : await (await fetch(uri)).bytes();
  await writeFile(file, content, { mode: 0o600, flag: "wx" });
}
