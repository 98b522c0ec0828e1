/** Prepares a stack's config for the lab. */

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { isMap, parse, parseDocument, type Document } from "yaml";
import { decodeText } from "../../scripts/cli/terminal/decodeText.ts";
import { errorMessage } from "../host/errorMessage.ts";
import { labStateFolder } from "../paths.ts";
import {
  defaultLabEtcdVersion,
  ensureEtcdBuilt,
  ensureNodeArchive,
  isBuildableEtcdVersion,
} from "../toolchain/artifacts.ts";
import { logToStderr, type LineLogger } from "../toolchain/progress.ts";

/** The archives that lab machines install. Without `etcd`, the official release is downloaded. */
interface LabArtifacts {
  readonly node: { readonly path: string };
  readonly etcd?: { readonly path: string };
}

export interface QualifiedStackName {
  readonly project: string;
  readonly stack: string;
}

/** The name of this checkout's Pulumi project. Other projects can use the lab too. */
export const checkoutProjectName = "etcd-cluster";

export const pulumiBackendFolder = join(labStateFolder, "backend");

export function getStackStatePath({ project, stack }: QualifiedStackName): string {
  return join(pulumiBackendFolder, ".pulumi", "stacks", project, `${stack}.json`);
}

export function getLabStackFolder({ project, stack }: QualifiedStackName): string {
  return join(labStateFolder, "stacks", project, stack);
}

function getMergedConfigPath(name: QualifiedStackName): string {
  return join(getLabStackFolder(name), "merged.yaml");
}

/** Only stacks that the lab created have a salt file; others keep the salt in their config. */
export function getStackSaltPath(name: QualifiedStackName): string {
  return join(getLabStackFolder(name), "salt");
}

interface StackConfigFile {
  readonly config?: Readonly<Record<string, unknown>>;
}

/** Reads a project's Pulumi.<stack>.yaml; empty if there is none. */
export function readStackFile(folder: string, stack: string): string {
  const path = join(folder, `Pulumi.${stack}.yaml`);
  return existsSync(path) ? decodeText(readFileSync(path), path) : "";
}

function parseStackConfig(tracked: string): StackConfigFile {
  return (parse(tracked) ?? {}) as StackConfigFile;
}

/** Returns the stack config's `etcdVersion`, or else the running version, or else the default. */
export function selectLabEtcdVersion(tracked: string, project: string, running?: string): string {
  const value = parseStackConfig(tracked).config?.[`${project}:etcdVersion`];
  return typeof value === "string" ? value : (running ?? defaultLabEtcdVersion);
}

/** The part of a Pulumi deployment that records the cluster's etcd version. */
interface PulumiDeployment {
  readonly resources?: readonly {
    readonly type: string;
    /** An object stands for a secret. The whole record is secret if one of the arguments is. */
    readonly outputs?: { readonly etcdVersion?: string | { readonly plaintext?: string } };
  }[];
}

/** Finds the etcd version of the last complete `pulumi up`, or else of an incomplete one. */
function findRecordedEtcdVersion({ resources = [] }: PulumiDeployment = {}):
  string | { readonly plaintext?: string } | undefined {
  const [finished, begun] = ["Transition", "Begun"].map((component) =>
    resources.find(({ type }) => type === `etcd-cluster:index:${component}`),
  );
  return finished?.outputs?.etcdVersion ?? begun?.outputs?.etcdVersion;
}

function readDeployedEtcdVersion(name: QualifiedStackName, folder: string): string | undefined {
  const file = getStackStatePath(name);
  if (!existsSync(file)) return undefined;
  const state = JSON.parse(readFileSync(file, "utf8")) as {
    readonly checkpoint?: { readonly latest?: PulumiDeployment };
  };
  const stored = findRecordedEtcdVersion(state.checkpoint?.latest);
  if (typeof stored !== "object") return stored;
  const args = ["stack", "export", "--show-secrets", "--non-interactive", "--stack", name.stack];
  const exported = spawnSync("pulumi", args, {
    cwd: folder,
    encoding: "utf8",
    maxBuffer: Infinity,
  });
  // A command that needs the passphrase reports a wrong one itself, and the others must still work.
  if (exported.status !== 0) return undefined;
  const { deployment } = JSON.parse(exported.stdout) as { readonly deployment: PulumiDeployment };
  const { plaintext } = findRecordedEtcdVersion(deployment) as { readonly plaintext: string };
  return JSON.parse(plaintext) as string;
}

/** Whether a stack config contains a `secure:` value at any depth. */
function hasSecrets(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return Object.entries(value).some(
    ([key, inner]) => (key === "secure" && typeof inner === "string") || hasSecrets(inner),
  );
}

/**
 * Adds the lab's settings to the stack config from git. That config wins, with one exception: a
 * stack that the lab created uses the lab's encryption while it has no secrets, because the lab may
 * lack the passphrase or KMS key. The first `pulumi config set --secret` writes its own salt into
 * the tracked file, and only that salt can decrypt the secret.
 */
export function mergeStackConfig(
  tracked: string,
  project: string,
  salt: string | undefined,
  artifacts: LabArtifacts,
): string {
  // Parse all YAML scalars as strings, so that Pulumi converts them exactly as it would on AWS.
  const merged: Document = parseDocument(tracked, { schema: "failsafe" });
  if (!isMap(merged.contents)) merged.contents = merged.createNode({});
  if (salt !== undefined && !hasSecrets(parseStackConfig(tracked).config)) {
    merged.delete("encryptedkey");
    merged.delete("secretsprovider");
    merged.set("encryptionsalt", salt);
  }
  if (!isMap(merged.get("config"))) merged.set("config", merged.createNode({}));
  const path = ["config", `${project}:artifacts`];
  if (!merged.hasIn(path)) merged.setIn(path, merged.createNode(artifacts));
  return merged.toString();
}

/** Builds the Node and etcd archives if missing. Omits etcd for a version the lab cannot build. */
export async function ensureLabArtifacts(version: string, log: LineLogger): Promise<LabArtifacts> {
  const node = { path: join(await ensureNodeArchive(log), "node.tar.gz") };
  return isBuildableEtcdVersion(version)
    ? { node, etcd: { path: join(await ensureEtcdBuilt(version, log), "etcd.tar.gz") } }
    : { node };
}

/** Finds an option in every form that pulumi accepts: `-s x`, `-sx`, `--stack x`, `--stack=x`. */
export function findOptionValue(
  args: readonly string[],
  short: string,
  long: string,
): string | undefined {
  let value: string | undefined;
  for (const [index, argument] of args.entries()) {
    if (argument === "--") break;
    if (argument === `-${short}` || argument === `--${long}`) value = args[index + 1];
    else if (argument.startsWith(`--${long}=`)) value = argument.slice(long.length + 3);
    else if (new RegExp(`^-${short}[^-]`).test(argument))
      value = argument.slice(2).replace(/^=/, "");
  }
  return value;
}

/** Searches upwards from a folder for Pulumi.yaml, as pulumi does. */
function findPulumiProject(start: string): { folder: string; project: string } | undefined {
  for (let folder = resolve(start); ; folder = dirname(folder)) {
    const file = join(folder, "Pulumi.yaml");
    if (existsSync(file)) {
      const { name } = (parse(readFileSync(file, "utf8")) ?? {}) as { name?: unknown };
      // Leave a project without a name for Pulumi to report.
      return typeof name === "string" ? { folder, project: name } : undefined;
    }
    if (folder === dirname(folder)) return undefined;
  }
}

/**
 * Rewrites the merged config of a pulumi command's stack, so edits to the stack config apply at
 * once.
 * @returns the merged file, or undefined if the stack is not in the lab
 */
export async function refreshMergedConfig(
  args: readonly string[],
  folder: string,
  defaultStack: string | undefined,
  archives: typeof ensureLabArtifacts = ensureLabArtifacts,
): Promise<string | undefined> {
  // `org/project/stack` names the same stack as `stack`.
  const stack = (findOptionValue(args, "s", "stack") ?? defaultStack)?.split("/").at(-1);
  const place = findPulumiProject(findOptionValue(args, "C", "cwd") ?? folder);
  if (stack === undefined || place === undefined) return undefined;
  const { project } = place;
  const name = { project, stack };
  const salt = existsSync(getStackSaltPath(name))
    ? readFileSync(getStackSaltPath(name), "utf8")
    : undefined;
  if (salt === undefined && !existsSync(getStackStatePath(name))) return undefined;
  const text = readStackFile(place.folder, stack);
  const artifacts = await archives(
    selectLabEtcdVersion(text, project, readDeployedEtcdVersion(name, place.folder)),
    logToStderr,
  );
  const merged = getMergedConfigPath(name);
  mkdirSync(dirname(merged), { recursive: true });
  // Write and rename, because another pulumi process may be reading the merged config.
  writeFileSync(`${merged}.${process.pid}`, mergeStackConfig(text, project, salt, artifacts));
  renameSync(`${merged}.${process.pid}`, merged);
  return merged;
}

if (import.meta.main) {
  try {
    const args = process.argv.slice(2);
    const file = await refreshMergedConfig(args, process.cwd(), process.env["PULUMI_STACK"]);
    process.stdout.write(file ?? "");
  } catch (error) {
    logToStderr(`error: ${errorMessage(error)}`);
    process.exitCode = 1;
  }
}
