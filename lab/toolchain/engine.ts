/** Finds, downloads or builds the Pulumi CLI. */

import { copyFileSync, existsSync, readFileSync, realpathSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { cacheEntry, contentKey } from "./cacheEntry.ts";
import { hostPath } from "./hostPath.ts";
import { fetchProvider, fetchPulumi, pulumiRelease } from "./released.ts";
import { atLeast } from "./versions.ts";
import type { Log } from "./progress.ts";

/** The checkout that this file belongs to. */
export const repository = join(dirname(fileURLToPath(import.meta.url)), "..", "..");

/** The Pulumi CLI this project is pinned to; an older one on PATH is not used. */
const pulumiVersion = "3.259.0";

const tools = join(repository, "tools");
const versionFlag = `-X github.com/pulumi/pulumi/sdk/v3/go/common/version.Version=v${pulumiVersion}`;

/** Builds one Go command of a module under tools/; what the compiler says goes to the log file. */
export async function goBuild(
  module: string,
  packagePath: string,
  output: string,
  logFile: string,
  flags: readonly string[] = [],
): Promise<void> {
  await execa("go", ["build", "-trimpath", ...flags, "-o", output, packagePath], {
    cwd: join(tools, module),
    // The build must depend on the committed go.sum, not on what a workspace or a flag of the host adds.
    env: { GOFLAGS: "-mod=readonly", GOWORK: "off", CGO_ENABLED: "0" },
    stdout: { file: logFile, append: true },
    stderr: { file: logFile, append: true },
  });
}

/** The key parts of a module under tools/: what it requires and what the requirements hash to. */
export function moduleFiles(module: string): { file: string }[] {
  return ["go.mod", "go.sum"].map((name) => ({ file: join(tools, module, name) }));
}

/** The Pulumi CLI of the host, when there is one that is new enough. */
async function pulumiOnPath(): Promise<string | undefined> {
  const found = hostPath()
    .map((folder) => join(folder, "pulumi"))
    .find((path) => existsSync(path));
  if (found === undefined) return undefined;
  const { stdout, exitCode } = await execa(found, ["version"], {
    reject: false,
    env: { PULUMI_SKIP_UPDATE_CHECK: "true" },
  });
  const usable = exitCode === 0 && atLeast(stdout.trim().replace(/^v/, ""), pulumiVersion);
  return usable ? realpathSync(found) : undefined;
}

/**
 * The folder that goes first on PATH: `pulumi` with its Node language host beside it, and Node 24 as
 * `node`, because the Pulumi SDK wants Node 22 or newer and the host's may be older. Pulumi is the host's own if that is new enough, the
 * official release where it can be fetched, and is compiled otherwise.
 */
export async function ensureEngine(log: Log, release = pulumiRelease): Promise<string> {
  const hosted = await pulumiOnPath();
  const node = realpathSync(join(repository, "node_modules", ".bin", "node"));
  const { command, tls } = providerVersions();
  const key = contentKey([
    ...(hosted === undefined
      ? [...moduleFiles("pulumi"), ...moduleFiles("language-nodejs"), versionFlag, release.sha256]
      : [hosted]),
    process.version,
    command,
    tls,
  ]);
  return cacheEntry("engine", key, log, async (folder, logFile) => {
    copyFileSync(node, join(folder, "node"));
    if (hosted !== undefined) {
      symlinkSync(hosted, join(folder, "pulumi"));
    } else if (!(await fetchPulumi(folder, log, release))) {
      await compilePulumi(folder, log, logFile);
      return;
    }
    await fetchProvider(folder, "command", command, log);
    await fetchProvider(folder, "tls", tls, log);
  });
}

/** The versions of the providers that the program uses: those of their npm packages. */
export function providerVersions(): Readonly<Record<"aws" | "command" | "tls", string>> {
  const { packages } = JSON.parse(readFileSync(join(repository, "package-lock.json"), "utf8")) as {
    packages: Record<string, { version: string } | undefined>;
  };
  const versionOf = (name: string): string => {
    const version = packages[`node_modules/@pulumi/${name}`]?.version;
    if (version === undefined) throw new Error(`package-lock.json does not pin @pulumi/${name}`);
    return version;
  };
  return { aws: versionOf("aws"), command: versionOf("command"), tls: versionOf("tls") };
}

async function compilePulumi(folder: string, log: Log, logFile: string): Promise<void> {
  log("   compiling Pulumi instead: 3 to 20 minutes the first time");
  await goBuild(
    "language-nodejs",
    "github.com/pulumi/pulumi/sdk/v3/nodejs/cmd/pulumi-language-nodejs",
    join(folder, "pulumi-language-nodejs"),
    logFile,
    ["-ldflags", "-s -w -X github.com/pulumi/pulumi/sdk/v3/go/common/version.Version=v3.65.0"],
  );
  await goBuild(
    "pulumi",
    "github.com/pulumi/pulumi/pkg/v3/cmd/pulumi",
    join(folder, "pulumi"),
    logFile,
    ["-tags", "osusergo,grpcnotrace", "-ldflags", `-s -w ${versionFlag}`],
  );
}
