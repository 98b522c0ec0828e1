/** Runs Pulumi in tests that need no machines. */

import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { execa } from "execa";

import { prepareProviderArguments } from "../../../lab/providers/launch.ts";
import {
  ensurePulumiCli,
  readProviderVersions,
  repositoryRoot,
} from "../../../lab/toolchain/engine.ts";
import { region } from "./frontSupport.ts";
import { disableAutomaticLog, noTsNodeVariables, quickRunVariables } from "../engine/project.ts";

/**
 * The real engine with the lab's three providers as its plugins, and an empty backend of its own.
 */
export class RealEngine {
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
  /** A user's project gets the whole SDK, without the shortcuts of the tests' own programs. */
  runsUsersProjects = false;

  private constructor(folder: string, env: Readonly<Record<string, string>>) {
    this.folder = folder;
    this.env = env;
  }

  /** Prepares everything below a temporary folder. The providers call the front at `endpoint`. */
  static async create(endpoint: string): Promise<RealEngine> {
    const engine = await ensurePulumiCli(() => undefined);
    const folder = mkdtempSync(join(tmpdir(), "etcd-cluster-engine-"));
    await installPlugins(join(folder, "home", "plugins"));
    disableAutomaticLog(join(folder, "home"));
    mkdirSync(join(folder, "state"));
    return new RealEngine(folder, {
      PATH: `${engine}:${process.env["PATH"] ?? ""}`,
      HOME: folder,
      PULUMI_HOME: join(folder, "home"),
      PULUMI_BACKEND_URL: `file://${join(folder, "state")}`,
      PULUMI_CONFIG_PASSPHRASE: "test",
      PULUMI_IGNORE_AMBIENT_PLUGINS: "true",
      PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION: "true",
      PULUMI_SKIP_UPDATE_CHECK: "true",
      // As in the lab: programs and providers start in half the time, and the engine collects less
      // garbage.
      NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? "",
      GOGC: "400",
      AWS_ENDPOINT_URL: endpoint,
      AWS_REGION: region,
    });
  }

  /** Runs pulumi in a folder. */
  async pulumi(cwd: string, args: readonly string[], extra: Readonly<Record<string, string>> = {}) {
    const result = await execa("pulumi", [...args, "--non-interactive"], {
      cwd,
      env: { ...this.env, ...buildRuntimeVariables(cwd, this.runsUsersProjects), ...extra },
      extendEnv: false,
      all: true,
      reject: false,
    });
    return { failed: result.exitCode !== 0, said: result.all, answer: result.stdout };
  }

  remove(): void {
    rmSync(this.folder, { recursive: true });
  }
}

function buildRuntimeVariables(project: string, isUsers: boolean): Record<string, string> {
  if (project === repositoryRoot) {
    const NODE_OPTIONS = `${quickRunVariables.NODE_OPTIONS} --conditions=etcd-cluster-source`;
    return { ...quickRunVariables, NODE_OPTIONS };
  }
  const file = join(project, "Pulumi.yaml");
  if (!existsSync(file) || !/typescript"?: ?false/.test(readFileSync(file, "utf8"))) return {};
  return isUsers ? noTsNodeVariables : quickRunVariables;
}

async function installPlugins(plugins: string): Promise<void> {
  const node = join(repositoryRoot, "node_modules", ".bin", "node");
  for (const [name, version] of Object.entries(readProviderVersions())) {
    const plugin = join(plugins, `resource-${name}-v${version}`);
    mkdirSync(plugin, { recursive: true });
    const file = join(plugin, `pulumi-resource-${name}`);
    const words = [node, ...(await prepareProviderArguments(name, () => undefined))];
    writeFileSync(file, `#!/bin/sh\nexec '${words.join("' '")}' "$@"\n`);
    chmodSync(file, 0o755);
  }
}
