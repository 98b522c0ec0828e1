/**
 * `etcd-cluster accept`: builds, breaks and destroys a cluster in an AWS account, and writes a
 * report.
 */

import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EC2 } from "@aws-sdk/client-ec2";
import { z } from "zod";
import { escapeControlCharacters } from "../cli/terminal/untrustedText.ts";
import { progressReporter } from "../cli/terminal/progress.ts";
import { promptForLine } from "../cli/terminal/prompt.ts";
import { getPulumiProgramFolder, runPulumi } from "../cli/stack/pulumi.ts";
import { setClusterSelection } from "../cli/stack/selection.ts";
import { InterruptHandler } from "./steps/interruption.ts";
import { readAccountFacts } from "./steps/accountFacts.ts";
import { detectPublicCidr } from "./steps/publicAddress.ts";
import { cleanUpKilledRuns } from "./steps/pastRuns.ts";
import { getOwnProcessIdentity } from "./steps/process.ts";
import { AcceptanceRun, type AcceptanceRunOptions } from "./steps/run.ts";
import { prepareAcceptanceProgram } from "./steps/program.ts";
import { packageFolder } from "../cli/terminal/installation.ts";
import { estimateRunCostUsd } from "./estimate.ts";
import {
  lacksPulumiPassphrase,
  findPreflightProblems,
  listUnknownPreflightFacts,
  chooseAcceptanceZones,
  type AccountPreflightFacts,
} from "./preflight.ts";
import { hasAcceptancePassed, renderJsonReport, renderMarkdownReport } from "./report.ts";
import {
  buildInitialStackConfig,
  buildRunName,
  acceptanceClusterSizes,
  acceptanceInstanceTypes,
} from "./settings.ts";
import { totalAcceptanceMinutes, acceptanceStepNames, acceptanceSteps } from "./stepList.ts";
import { getShellClientConfig } from "../cli/aws/shellConfig.ts";
import { readShellRegion } from "../cli/aws/shellConflicts.ts";

/** Prints a line without control characters, because errors may contain text from a machine. */
const printLine = (line: string): void => {
  progressReporter.clear();
  process.stdout.write(`${escapeControlCharacters(line)}\n`);
};

/** Whether the run targets real AWS, not an emulation such as the lab. */
const isRealAws = process.env["AWS_ENDPOINT_URL"] === undefined;

async function readToolVersions(): Promise<Record<string, string>> {
  const { version } = JSON.parse(readFileSync(join(packageFolder, "package.json"), "utf8")) as {
    version: string;
  };
  const engine = await runPulumi("version");
  return {
    "etcd-cluster": version,
    Pulumi: engine.trim().replace(/^v/, ""),
    Node: process.versions.node,
  };
}

/**
 * Pulumi runs without a terminal here, so it needs a backend, and a passphrase where the backend
 * requires one.
 */
async function checkPulumiBackend(): Promise<void> {
  const { url } = z
    .object({ url: z.string() })
    .parse(JSON.parse(await runPulumi("whoami", "--json")));
  if (lacksPulumiPassphrase(url, process.env)) {
    throw new Error(
      `Pulumi keeps this shell's stacks in ${url}, where secrets need a passphrase: export PULUMI_CONFIG_PASSPHRASE=… (any you like for a first run, and the same for --clean)`,
    );
  }
}

/** Prints what will happen and what it costs, and asks for confirmation. */
async function confirmAcceptanceRun(
  { region, account }: AccountPreflightFacts,
  cluster: string,
  yes: boolean,
): Promise<boolean> {
  printLine(`This builds the cluster ${cluster} in ${region} of the account ${account}, and removes it again: a VPC of its own with ${acceptanceClusterSizes.first}, later ${acceptanceClusterSizes.last} machines (${acceptanceInstanceTypes.member}), a balancer, a NAT gateway, a bucket, a key.
It takes about ${totalAcceptanceMinutes} minutes and costs about ${estimateRunCostUsd().toFixed(2)} USD by the prices of docs/costs.md. Nothing else in the account is touched.
`);
  for (const name of acceptanceStepNames) printLine(`  ${acceptanceSteps[name].does}`);
  printLine("\nCtrl-C at any time removes everything.");
  if (yes) return true;
  if (!process.stdin.isTTY) throw new Error("there is no terminal for the confirmation: use --yes");
  const answer = await promptForLine("Go on? (yes) ", process.stdout);
  return answer.trim() === "yes";
}

/** Runs the preflight checks, and throws on a problem unless `--anyway` was given. */
async function runPreflightChecks(anyway: boolean): Promise<AccountPreflightFacts> {
  const region = await readShellRegion();
  const facts = await readAccountFacts(
    new EC2({ ...getShellClientConfig(), ...(region && { region }) }),
  );
  for (const unknown of listUnknownPreflightFacts(facts))
    printLine(`cannot be checked in advance: ${unknown}`);
  const found = findPreflightProblems(facts);
  if (found.length === 0) return facts;
  const text = found.join("\n  ");
  if (!anyway) throw new Error(`nothing was created, because of these problems:\n  ${text}`);
  printLine(`problems:\n  ${text}`);
  return facts;
}

export interface AcceptCommandOptions {
  readonly yes: boolean;
  readonly adminCidr: readonly string[];
  readonly anyway: boolean;
  readonly clean: boolean;
  readonly run: readonly string[];
}

/** Runs `etcd-cluster accept`, and returns its exit code. */
export async function runAcceptCommand(values: AcceptCommandOptions): Promise<number> {
  // After `etcd-cluster accept | tee out` and Ctrl-C the output is closed, but the clean-up still
  // has to run.
  process.stdout.removeAllListeners("error");
  for (const output of [process.stdout, process.stderr]) output.on("error", () => undefined);
  // Retry AWS calls more often: one throttled call must not end a run of half an hour.
  process.env["AWS_MAX_ATTEMPTS"] ??= "10";
  const folder = getPulumiProgramFolder();
  setClusterSelection({ cwd: prepareAcceptanceProgram(folder) });
  const interruption = new InterruptHandler(printLine);
  const runOptions: Omit<AcceptanceRunOptions, "cluster" | "region" | "account"> = {
    log: join(folder, "acceptance.log"),
    interruption,
    printLine,
  };
  await checkPulumiBackend();
  if (values.clean) {
    interruption.hasBegun = true;
    if (!(await cleanUpKilledRuns(runOptions, values.run))) return 1;
    printLine("nothing more is left of runs that have ended");
    return 0;
  }

  const cluster = buildRunName(randomBytes(4));
  const facts = await runPreflightChecks(values.anyway);
  const given = values.adminCidr;
  const adminCidrs = given.length > 0 ? given : await detectPublicCidr(isRealAws);
  const versions = await readToolVersions();
  if (!(await confirmAcceptanceRun(facts, cluster, values.yes))) return 1;
  interruption.hasBegun = true;
  writeFileSync(runOptions.log, "", { mode: 0o600 });
  await cleanUpKilledRuns(runOptions, []);

  const { region, account } = facts;
  const run = new AcceptanceRun({ ...runOptions, cluster, region, account });
  const day = new Date().toISOString().slice(0, 10);
  const owner = getOwnProcessIdentity();
  const zones = chooseAcceptanceZones(facts);
  await run.create(buildInitialStackConfig({ cluster, region, account, owner, zones, adminCidrs }));
  const allPassed = await run.runSteps();
  const left = await run.finish(!allPassed);
  const { answers, outcomes, unanswered } = run.results;
  const result = { day, region, isAws: isRealAws, versions, outcomes, answers, unanswered, left };
  writeFileSync(join(folder, "acceptance.md"), renderMarkdownReport(result));
  writeFileSync(join(folder, "acceptance.json"), renderJsonReport(result));
  printLine(
    `\n${hasAcceptancePassed(result) ? "passed" : "not passed"}: acceptance.md has the report. Please send it to the project; acceptance.log stays here`,
  );
  return hasAcceptancePassed(result) ? 0 : 1;
}
