/** Runs commands in tests that use the lab. */

import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa, type Options } from "execa";
import { labApiEndpoint } from "../../../lab/paths.ts";
import { exitCodes } from "../../../scripts/cli/terminal/output.ts";
import { scaleDeadline } from "../../support/deadline.ts";

/** The checkout under test. */
export const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");

/** What a command did. Output is kept whole, so that a failed assertion can show it. */
export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly seconds: number;
}

/** Runs a program without a shell, bounded in time; never throws for a non-zero exit. */
export async function run(
  file: string,
  args: readonly string[],
  options: {
    env?: Record<string, string>;
    cwd?: string;
    input?: string;
    /** For an idle host; scaled here. */
    timeoutSeconds?: number;
  } = {},
): Promise<Outcome> {
  const started = performance.now();
  const settings: Options = {
    cwd: options.cwd ?? repository,
    reject: false,
    input: options.input ?? "",
    timeout: scaleDeadline((options.timeoutSeconds ?? 60) * 1000),
    killSignal: "SIGKILL",
    maxBuffer: 256 * 1024 * 1024,
    ...(options.env === undefined ? {} : { env: options.env, extendEnv: true }),
  };
  const result = await execa(file, [...args], settings);
  return {
    code: result.exitCode ?? -1,
    stdout: String(result.stdout ?? ""),
    stderr: String(result.stderr ?? "") + (result.timedOut ? "\n(timed out)" : ""),
    seconds: (performance.now() - started) / 1000,
  };
}

/** As `run`, but a failure is an error that shows the command's output. */
export async function must(
  file: string,
  args: readonly string[],
  options: Parameters<typeof run>[2] = {},
): Promise<Outcome> {
  const outcome = await run(file, args, options);
  if (outcome.code !== 0) {
    throw new Error(
      `${file} ${args.join(" ")} ended with ${outcome.code} after ${outcome.seconds.toFixed(1)} s\n` +
        `${outcome.stdout}\n${outcome.stderr}`,
    );
  }
  return outcome;
}

/** `make TARGET`, as a person types it. */
export async function make(
  target: string,
  variables: Record<string, string> = {},
  timeoutSeconds = 600,
): Promise<Outcome> {
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  return run("make", ["-s", target, ...assignments], { timeoutSeconds });
}

/**
 * For a run of Pulumi that is not killed: it writes its state once instead of after every step,
 * which takes most of the engine's time.
 */
export const uninterrupted = { PULUMI_SKIP_CHECKPOINTS: "true" };

/** The exports of `make env`, as the shell that evaluates them would see them. */
export async function labEnvironment(stack = "dev"): Promise<Record<string, string>> {
  const { stdout } = await must(
    "bash",
    ["-c", 'set -e; eval "$(make -s env STACK="$1")"; exec env -0', "bash", stack],
    { timeoutSeconds: 300 },
  );
  return Object.fromEntries(
    stdout
      .split("\0")
      .filter((line) => line.includes("="))
      .map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)]),
  );
}

/** Gives the AWS SDK in this process the lab's endpoint and credentials. */
export function pointSdkAt(environment: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(environment)) {
    if (name.startsWith("AWS_")) process.env[name] = value;
  }
}

/**
 * What Pulumi's state has, a line for each resource: equal when nothing was changed. Not all of it,
 * since secrets are encrypted again each time; and no providers, which are Pulumi's own and follow
 * the settings of the user who runs it.
 */
export async function stateLines(environment: Record<string, string>): Promise<string[]> {
  const { stdout } = await must("pulumi", ["stack", "export"], { env: environment });
  const { deployment } = JSON.parse(stdout) as {
    deployment: { resources: { urn: string; id?: string; modified?: string }[] };
  };
  return deployment.resources
    .filter(({ urn }) => !urn.includes("::pulumi:providers:"))
    .map(({ urn, id, modified }) => [urn, id, modified].join(" "))
    .sort();
}

/** A member in `etcd-cluster status --json`, and where the lab keeps its machine and volume. */
export interface MemberStatus {
  readonly name: string;
  readonly zone: string;
  readonly address: string;
  readonly instanceId: string;
  readonly volumeId: string;
  readonly memberId: string;
  readonly role: string;
  readonly version: string;
  readonly revision: number;
  readonly health: string;
  readonly lab: { readonly pid: number; readonly rootFolder: string; readonly diskFile: string };
}

/** The pids and paths on this host of the lab's machines and volumes, by their ids. */
interface ObservedWorld {
  readonly machines: Partial<Record<string, { leaderPid?: number; rootFolder?: string }>>;
  readonly disks: Partial<Record<string, { file: string }>>;
}

/** The members of `etcd-cluster status --json`, whether or not they are healthy. */
export async function status(environment: Record<string, string>): Promise<MemberStatus[]> {
  const { code, stdout, stderr } = await run("etcd-cluster", ["status", "--json"], {
    env: environment,
    timeoutSeconds: 120,
  });
  if (code !== exitCodes.ok && code !== exitCodes.unhealthy) {
    throw new Error(`etcd-cluster status ended with ${code}\n${stderr}`);
  }
  const { members } = JSON.parse(stdout) as { members: Omit<MemberStatus, "lab">[] };
  const { observed } = (await control("GET", "world")) as { observed: ObservedWorld };
  return members.map((member) => {
    const machine = observed.machines[member.instanceId];
    const lab = {
      pid: machine?.leaderPid,
      rootFolder: machine?.rootFolder,
      diskFile: observed.disks[member.volumeId]?.file,
    };
    // A member without a machine lacks some of these, as it lacks most of its other fields.
    return { ...member, lab: lab as MemberStatus["lab"] };
  });
}

/** `etcd-cluster state repair`, which must succeed. Returns its stdout. */
export async function repairState(
  cluster: string,
  place: Parameters<typeof run>[2],
  ...flags: readonly string[]
): Promise<string> {
  const words = ["state", "repair", ...flags, "--confirm", cluster];
  return (await must("etcd-cluster", words, place)).stdout;
}

/** The named member of a status; an error that lists what is there when it is not. */
export function memberNamed(members: readonly MemberStatus[], name: string): MemberStatus {
  const found = members.find((member) => member.name === name);
  if (!found) throw new Error(`no member ${name} in ${JSON.stringify(members)}`);
  return found;
}

/** Runs a program inside a machine, entered from outside (all its namespaces), as root. */
export async function inside(
  pid: number,
  argv: readonly string[],
  options: Parameters<typeof run>[2] = {},
): Promise<Outcome> {
  return run(
    "nsenter",
    ["-t", String(pid), "-m", "-u", "-i", "-n", "-p", "-r", "--", ...argv],
    options,
  );
}

/** A call to the lab's own control interface, which exists only on loopback. */
export async function control(
  method: "GET" | "POST",
  path: string,
  document?: object,
): Promise<unknown> {
  const body = document === undefined ? null : JSON.stringify(document);
  const response = await fetch(`${labApiEndpoint}/_lab/${path}`, { method, body });
  if (!response.ok)
    throw new Error(`${method} /_lab/${path}: ${response.status} ${await response.text()}`);
  const text = await response.text();
  return text === "" ? undefined : (JSON.parse(text) as unknown);
}

/**
 * A unique piece of every private key in the stack's decrypted state: base64 that lies inside the
 * secret scalar, so that neither a certificate nor the header that all keys of a curve share
 * contains it.
 */
export function privateKeyPieces(exportedWithSecrets: string): string[] {
  const pieces = new Set<string>();
  for (const match of exportedWithSecrets.matchAll(
    /-----BEGIN (EC |RSA |OPENSSH |)PRIVATE KEY-----(.*?)-----END/gs,
  )) {
    const base64 = (match[2] ?? "").replaceAll(/\\+n|\s/g, "");
    // SEC 1 has the scalar at bytes 7 to 38, PKCS 8 at 36 to 67, OpenSSH in its last third.
    const [from, to] =
      match[1] === "EC "
        ? [12, 48]
        : match[1] === ""
          ? [52, 88]
          : [base64.length - 64, base64.length - 28];
    pieces.add(base64.slice(from, to));
  }
  return [...pieces].filter((piece) => piece.length >= 32);
}

/** The text of a file of the checkout. */
export function source(path: string): string {
  return readFileSync(join(repository, path), "utf8");
}

/**
 * The shell blocks of a page, those marked `sh`, in their order. Blocks marked `console` are not
 * run (docs/contributing/pages.md).
 */
export function shellBlocks(markdown: string): string[] {
  return [...markdown.matchAll(/^```sh\n(.*?)^```$/gms)].map((match) => match[1] ?? "");
}
