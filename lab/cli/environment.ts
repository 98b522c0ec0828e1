/** Sets up the shell environment that points Pulumi and the AWS tools at the lab. */

import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { execa } from "execa";
import { parse } from "yaml";
import {
  labAdminCredentials,
  nodeCompileCacheFolder,
  labApiEndpoint,
  labBinFolder,
  labStateFolder,
} from "../paths.ts";
import { prepareProviderArguments } from "../providers/launch.ts";
import { ensurePulumiCli, readProviderVersions, repositoryRoot } from "../toolchain/engine.ts";
import { listHostPathFolders } from "../toolchain/hostPath.ts";
import type { LineLogger } from "../toolchain/progress.ts";
import { getProviderBinaryPath } from "../toolchain/officialReleases.ts";
import { resolveOfficialAwsProvider, officialProviderVariables } from "./officialProvider.ts";
import {
  pulumiBackendFolder,
  readStackFile,
  selectLabEtcdVersion,
  ensureLabArtifacts,
  checkoutProjectName,
  getStackSaltPath,
  getLabStackFolder,
  getStackStatePath,
} from "./stackConfig.ts";

/** The lab's region when the stack's config sets no `aws:region`. */
const defaultRegion = "eu-central-1";

/** Skips an unchanged script, so that a running Pulumi never reads a half-written one. */
function writeExecutable(path: string, text: string): void {
  if (existsSync(path) && readFileSync(path, "utf8") === text) return;
  writeFileSync(path, text);
  chmodSync(path, 0o755);
}

function quoteForShell(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/**
 * Installs a launcher for each provider in Pulumi's plugin folder, under the npm package's version.
 * It starts the official provider if that was downloaded, and the lab's own otherwise.
 */
async function installProviders(home: string, engine: string, log: LineLogger): Promise<void> {
  for (const [name, version] of Object.entries(readProviderVersions())) {
    const launcher = getProviderBinaryPath(home, name, version);
    const request = process.env["PROVIDER"] ?? "";
    const aws =
      name === "aws" && (await resolveOfficialAwsProvider(request, launcher, engine, version, log));
    const official = getProviderBinaryPath(engine, name, version);
    const program = aws
      ? `env ${officialProviderVariables} ${quoteForShell(aws)}`
      : existsSync(official)
        ? quoteForShell(official)
        : [join(engine, "node"), ...(await prepareProviderArguments(name, log))]
            .map(quoteForShell)
            .join(" ");
    mkdirSync(dirname(launcher), { recursive: true });
    writeExecutable(launcher, `#!/bin/sh\nexec ${program} "$@"\n`);
  }
}

/**
 * Installs `etcd-cluster` and a `pulumi` wrapper that refreshes the merged stack config before it
 * runs the real CLI. The wrapper skips the merge for `pulumi config`, which must edit the tracked
 * file, and for `pulumi stack export`, which reads no config. Only programs in this checkout
 * resolve the component to its sources: the published package does not contain them.
 */
export function installCliWrappers(bin: string, engine: string): void {
  mkdirSync(bin, { recursive: true });
  const command = join(repositoryRoot, "components", "bin", "etcd-cluster.mjs");
  writeExecutable(
    join(bin, "etcd-cluster"),
    `#!/bin/sh\nexec ${quoteForShell(join(engine, "node"))} ${quoteForShell(command)} "$@"\n`,
  );
  const preload = join(repositoryRoot, "scripts", "program", "skipTsNode.cjs");
  const merge = join(repositoryRoot, "lab", "cli", "stackConfig.ts");
  writeExecutable(
    join(bin, "pulumi"),
    `#!/bin/sh
# Written by the lab. Node keeps what it compiles: the program, its packages and the lab's providers start in half the time.
export NODE_COMPILE_CACHE=${quoteForShell(nodeCompileCacheFolder)}
# The engine writes its whole state after every step, and would spend much of its time collecting garbage.
export GOGC="\${GOGC:-400}"
# The stack's tracked file stays untouched: what the lab adds is merged into another one.
if [ "\${1:-}" != config ] && [ "\${1:-} \${2:-}" != "stack export" ]; then
  PULUMI_OPTION_CONFIG_FILE=$(${quoteForShell(join(engine, "node"))} --disable-warning=ExperimentalWarning ${quoteForShell(merge)} "$@") || exit
  if [ -n "$PULUMI_OPTION_CONFIG_FILE" ]; then export PULUMI_OPTION_CONFIG_FILE; else unset PULUMI_OPTION_CONFIG_FILE; fi
fi
case "$(pwd -P)/" in
${quoteForShell(repositoryRoot)}/*) export NODE_OPTIONS="--conditions=etcd-cluster-source\${NODE_OPTIONS:+ $NODE_OPTIONS}" ;;
esac
# The compiled language host ignores the nodeargs in the checkout's Pulumi.yaml.
[ "$(pwd -P)" != ${quoteForShell(repositoryRoot)} ] || NODE_OPTIONS="$NODE_OPTIONS -r "${quoteForShell(JSON.stringify(preload))}
# An example is CommonJS, so its ts-node has to leave the component's sources, which are ES modules, to Node.
case "$(pwd -P)/" in
${quoteForShell(repositoryRoot)}/examples/*) export TS_NODE_IGNORE='(?:^|/)node_modules/,(?:^|/)components/' ;;
esac
exec ${quoteForShell(join(engine, "pulumi"))} "$@"
`,
  );
}

export function readStackRegion(stack: string): string {
  const parsed = parse(readStackFile(repositoryRoot, stack)) as {
    config?: Record<string, unknown>;
  } | null;
  const region = parsed?.config?.["aws:region"];
  return typeof region === "string" ? region : defaultRegion;
}

/** Passes on the variables that separate a test's lab from the main lab. Usually none are set. */
function getSideLabVariables(): Record<string, string> {
  const names = ["ETCD_LAB_PORT", "ETCD_LAB_NAME"] as const;
  return Object.fromEntries(
    names.flatMap((name) => {
      const value = process.env[name];
      return value === undefined ? [] : [[name, value]];
    }),
  );
}

/** The variables that a shell needs to run plain `pulumi` against the lab, in any project. */
function buildLabEnvironment(stack: string, engine: string): Record<string, string> {
  const region = readStackRegion(stack);
  return {
    PATH: [labBinFolder, engine, ...listHostPathFolders()].join(":"),
    ETCD_LAB_STATE: labStateFolder,
    ...getSideLabVariables(),
    PULUMI_STACK: stack,
    PULUMI_HOME: join(labStateFolder, "pulumi-home"),
    PULUMI_BACKEND_URL: `file://${pulumiBackendFolder}`,
    PULUMI_CONFIG_PASSPHRASE: "the lab's state holds nothing worth keeping",
    PULUMI_IGNORE_AMBIENT_PLUGINS: "true",
    PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION: "true",
    PULUMI_SKIP_UPDATE_CHECK: "true",
    PULUMI_DIY_BACKEND_DISABLE_CHECKPOINT_BACKUPS: "true",
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
    AWS_ACCESS_KEY_ID: labAdminCredentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: labAdminCredentials.secretAccessKey,
    AWS_ENDPOINT_URL: labApiEndpoint,
    AWS_EC2_METADATA_DISABLED: "true",
  };
}

/**
 * Creates the stack from a scratch project, so that Pulumi writes the passphrase's salt there and
 * not into the stack config that git tracks.
 */
async function ensureStack(
  stack: string,
  environment: Record<string, string>,
  engine: string,
): Promise<void> {
  const name = { project: checkoutProjectName, stack };
  const folder = getLabStackFolder(name);
  const scratch = join(folder, `Pulumi.${stack}.yaml`);
  mkdirSync(folder, { recursive: true });
  mkdirSync(pulumiBackendFolder, { recursive: true });
  if (!existsSync(getStackStatePath(name)) || !existsSync(scratch)) {
    writeFileSync(join(folder, "Pulumi.yaml"), `name: ${checkoutProjectName}\nruntime: nodejs\n`);
    const init = await execa(join(engine, "pulumi"), ["stack", "init", stack], {
      cwd: folder,
      env: environment,
      reject: false,
    });
    // A concurrent `make env` may have created the stack first, which is fine.
    if (init.exitCode !== 0 && !(existsSync(getStackStatePath(name)) && existsSync(scratch))) {
      throw new Error(`the stack ${stack} could not be created: ${init.stderr}`);
    }
  }
  const { encryptionsalt } = parse(readFileSync(scratch, "utf8")) as { encryptionsalt: string };
  writeFileSync(getStackSaltPath(name), encryptionsalt);
}

/**
 * Installs the Pulumi CLI, providers and wrappers, creates the stack, and returns the environment
 * variables. Needs neither root nor a running lab.
 */
export async function ensureLabEnvironment(
  stack: string,
  log: LineLogger,
): Promise<Record<string, string>> {
  if (!/^[a-z][a-z0-9-]{0,31}$/.test(stack)) {
    throw new Error(
      `STACK=${stack}: a stack's name has only lower-case letters, digits and hyphens, for example dev`,
    );
  }
  const home = join(labStateFolder, "pulumi-home");
  // A lab that exists may use the official aws provider, without PROVIDER being set again.
  const needsBridge = !existsSync(home) && ["", "lab"].includes(process.env["PROVIDER"] ?? "");
  const [engine] = await Promise.all([
    ensurePulumiCli(log),
    // Build the etcd and Node archives now, or the first `pulumi` command would appear to hang.
    ensureLabArtifacts(
      selectLabEtcdVersion(readStackFile(repositoryRoot, stack), checkoutProjectName),
      log,
    ),
    needsBridge ? prepareProviderArguments("aws", log) : undefined,
  ]);
  const environment = buildLabEnvironment(stack, engine);
  await installProviders(home, engine, log);
  installCliWrappers(labBinFolder, engine);
  await ensureStack(stack, environment, engine);
  return environment;
}

export function formatShellExports(environment: Record<string, string>): string {
  return Object.entries(environment)
    .map(([name, value]) => `export ${name}=${quoteForShell(value)}`)
    .join("\n");
}
