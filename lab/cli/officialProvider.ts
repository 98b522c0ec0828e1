/** Lets the official aws provider work with the lab. */

import { existsSync, readFileSync } from "node:fs";
import { callerName, type LoggedCall } from "../front/callLog.ts";
import { isService } from "../front/call.ts";
import { isKnown } from "../front/operations.ts";
import { frontEndpoint, officialCredentials } from "../paths.ts";
import { cacheEntry, contentKey } from "../toolchain/cacheEntry.ts";
import type { Log } from "../toolchain/progress.ts";
import { fetchedProvider, fetchProvider } from "../toolchain/released.ts";

/**
 * Variables for the official aws provider: credentials by which the front knows it, and the front as its proxy, because S3 Control puts the account's
 * number before the endpoint's name, and that name does not resolve.
 */
export const officialSurroundings = `AWS_ACCESS_KEY_ID=${officialCredentials.accessKeyId} HTTP_PROXY=${frontEndpoint}`;

/**
 * The official aws provider's program, fetched if missing; undefined if the lab's own is wanted. Without PROVIDER the launcher's choice stays, so
 * that `make down` uses the provider that created the stack.
 *
 * @param request the value of PROVIDER
 * @throws if it is wanted and cannot be fetched
 */
export async function officialAws(
  request: string,
  launcher: string,
  engine: string,
  version: string,
  log: Log,
): Promise<string | undefined> {
  if (!["", "lab", "official"].includes(request)) {
    throw new Error(`PROVIDER=${request}: choose official, or lab for the lab's own aws provider`);
  }
  const isInUse =
    existsSync(launcher) && readFileSync(launcher, "utf8").includes(officialSurroundings);
  if (request === "lab" || (request === "" && !isInUse)) return undefined;
  const home = await cacheEntry("official-aws", contentKey([version]), log, async (folder) => {
    if (await fetchProvider(engine, "aws", version, log, folder)) return;
    throw new Error("PROVIDER=official needs the internet; without it the lab uses its own");
  });
  return fetchedProvider(home, "aws", version);
}

/**
 * The official aws provider's calls since a given time that the front does not support, one line per kind; undefined if it made no calls.
 *
 * @param file the front's call log
 */
export function unknownCalls(file: string, since: string): string | undefined {
  if (!existsSync(file)) return undefined;
  const calls = readFileSync(file, "utf8")
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as LoggedCall)
    .filter(({ time }) => time >= since);
  const official = callerName({ kind: "admin", by: "official provider" });
  if (!calls.some(({ caller }) => caller === official)) return undefined;
  const counts = new Map<string, number>();
  for (const { caller, service, operation, error } of calls) {
    const isUnknown = caller === official && isService(service) && !isKnown(service, operation);
    // The service is checked before the caller, because the lab may not have it.
    if (!isUnknown && error?.startsWith("LabUnknown") !== true) continue;
    const line = `${service}:${operation}: ${error ?? "answered by moto"}`;
    counts.set(line, (counts.get(line) ?? 0) + 1);
  }
  if (counts.size === 0) return "The lab's front knew every call of the official aws provider.";
  const lines = [...counts].map(([line, count]) => `  ${count} x ${line}`).sort();
  return `Calls of the official aws provider that the lab's front does not know (lab/front/operations.ts):\n${lines.join("\n")}`;
}
