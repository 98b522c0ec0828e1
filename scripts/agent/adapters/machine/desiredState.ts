/** Finds out which machine this is, and which desired state its member should have. */

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";

import {
  parseMemberConfig,
  type MemberConfig,
} from "../../../../components/contract/stored/memberConfig.ts";
import { NonRetryableError } from "../../../../components/contract/util/retry.ts";
import { followWantedPointer, bucketKeys } from "../../../../components/contract/names/storage.ts";
import { createAwsClients, type AwsClients } from "../aws/clients.ts";
import { Bucket } from "../aws/s3.ts";
import { readFileIfExists, writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { describeError, logLine } from "../os/log.ts";

/** A machine's identity, which boot.sh has written, and its AWS clients. */
export interface Machine {
  readonly cluster: string;
  readonly member: string;
  readonly region: string;
  readonly clients: AwsClients;
  readonly bucket: Bucket;
}

/** A desired state and its hash. */
export interface DesiredState {
  readonly config: MemberConfig;
  readonly sha256: string;
  /**
   * Nothing has been approved yet: the member has never started, and follows Pulumi's latest
   * document.
   */
  readonly follows?: true;
}

/** Reads the identity that boot.sh has written. */
export async function loadMachineIdentity(): Promise<Machine> {
  const text = await readFileIfExists(paths.bootFile);
  if (text === undefined) {
    throw new Error(`${paths.bootFile} is missing: boot.sh has not finished on this machine`);
  }
  const values = new Map(
    text
      .split("\n")
      .filter((line) => line.includes("="))
      .map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
  );
  const value = (name: string): string => {
    const found = values.get(name);
    if (found === undefined || found === "") {
      throw new Error(`${paths.bootFile} has no ${name}`);
    }
    return found;
  };
  const region = value("REGION");
  const clients = createAwsClients(region);
  return {
    cluster: value("CLUSTER"),
    member: value("MEMBER"),
    region,
    clients,
    bucket: new Bucket(clients, value("BUCKET")),
  };
}

/**
 * A desired state's document by its hash, from the copy on this machine or from the bucket.
 * Verifies the bytes, but not their meaning.
 */
export async function fetchDesiredStateJson(machine: Machine, sha256: string): Promise<string> {
  const copy = `${paths.configs}/${sha256}.json`;
  const kept = await readFileIfExists(copy);
  if (kept !== undefined && computeSha256(kept) === sha256) {
    return kept;
  }
  const text = (await machine.bucket.get(bucketKeys.config(machine.member, sha256)))?.text;
  if (text === undefined) {
    throw new Error(`the bucket has no desired state ${sha256} for ${machine.member}`);
  }
  if (computeSha256(text) !== sha256) {
    throw new NonRetryableError(
      `the desired state named ${sha256} has the hash ${computeSha256(text)}`,
    );
  }
  await writeFileDurably(copy, text);
  return text;
}

const computeSha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** The part of a desired state that names its CPU architecture. */
export interface ArchitectureSpec {
  readonly machine?: { readonly architecture?: string | undefined } | undefined;
}

/** Whether the programs that a desired state names run on this machine. */
export function matchesLocalArchitecture({ machine }: ArchitectureSpec): boolean {
  return (machine?.architecture ?? "amd64") === (process.arch === "arm64" ? "arm64" : "amd64");
}

/** Reads a desired state by its hash, and checks that it is for this member. */
export async function loadDesiredState(machine: Machine, sha256: string): Promise<DesiredState> {
  const config = parseMemberConfig(await fetchDesiredStateJson(machine, sha256), sha256);
  if (config.cluster !== machine.cluster || config.member !== machine.member) {
    throw new NonRetryableError(
      `the desired state is for ${config.member} of ${config.cluster}, but this is ${machine.member} of ${machine.cluster}`,
    );
  }
  return { config, sha256 };
}

/** Makes later uploads use the desired state's tags and KMS key. */
function applyBucketTagsAndKey({ bucket }: Machine, { config }: DesiredState): void {
  bucket.tags = config.objectTags ?? {};
  bucket.keyArn = config.volume.kmsKeyArn;
}

/** Sets the tags and the key for an upload that may precede the main loop's first round. Never throws. */
export async function applyCachedTagsAndKey(machine: Machine): Promise<void> {
  if (machine.bucket.keyArn !== undefined || !existsSync(paths.approved)) return;
  const desired = await loadCachedApprovedState(machine).catch(() => undefined);
  if (desired !== undefined) applyBucketTagsAndKey(machine, desired);
}

/**
 * Reads the approved desired state through the bucket's pointer, or the last known one if the
 * bucket is unreachable. Until the member has started once, Pulumi's latest document is used
 * instead, because a wrong document could not be corrected otherwise. That also applies after a
 * change of architecture, where the approved programs do not run.
 */
export async function loadApprovedState(machine: Machine): Promise<DesiredState> {
  const pointer = async (key: string): Promise<string | undefined> =>
    (await machine.bucket.get(key))?.text.trim();
  let sha256: string | undefined;
  let follows = false;
  try {
    const approved = await pointer(bucketKeys.approved(machine.member));
    follows = approved === followWantedPointer;
    // Pulumi also creates a deleted pointer anew as `wanted`. A machine that has run etcd then
    // keeps its last state, or it would apply the next change out of turn.
    if (!follows) sha256 = approved;
    else if ((await readFileIfExists(paths.applied)) === undefined)
      sha256 = await pointer(bucketKeys.wanted(machine.member));
  } catch (error) {
    logLine(`cannot fetch the approved desired state, using the last one: ${describeError(error)}`);
  }
  sha256 ??= (await readFileIfExists(paths.approved))?.trim();
  if (sha256 === undefined || !/^[0-9a-f]{64}$/.test(sha256)) {
    throw new Error("there is no approved desired state");
  }
  const desired = await loadDesiredState(machine, sha256);
  applyBucketTagsAndKey(machine, desired);
  if (!matchesLocalArchitecture(desired.config)) {
    const wanted = await pointer(bucketKeys.wanted(machine.member));
    const other = wanted === undefined ? desired : await loadDesiredState(machine, wanted);
    // If the latest document does not run here either, this is the old machine, due for
    // replacement.
    if (matchesLocalArchitecture(other.config)) {
      // Do not record this state as approved: the pointer in the bucket has not moved yet.
      return { ...other, follows: true };
    }
  }
  await writeFileDurably(paths.approved, `${sha256}\n`);
  return follows ? { ...desired, follows } : desired;
}

/**
 * Reads the last approved desired state from the local disk. That avoids the S3 client, which takes
 * half a second to load.
 */
export async function loadCachedApprovedState(machine: Machine): Promise<DesiredState> {
  const sha256 = (await readFileIfExists(paths.approved))?.trim();
  return sha256 === undefined ? loadApprovedState(machine) : loadDesiredState(machine, sha256);
}

/**
 * Points the member's approved pointer at a desired state, which all its later machines boot with.
 */
export async function approveDesiredState(machine: Machine, desired: DesiredState): Promise<void> {
  const { sha256 } = desired;
  applyBucketTagsAndKey(machine, desired);
  await machine.bucket.replace(bucketKeys.approved(machine.member), `${sha256}\n`);
  await writeFileDurably(paths.approved, `${sha256}\n`);
}
