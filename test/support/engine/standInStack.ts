/** Runs the whole `EtcdCluster` with the real Pulumi CLI, against stand-ins in this process. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

import type { Subnet } from "@pulumi/aws/ec2/subnet.js";
import type { Key } from "@pulumi/aws/kms/key.js";
import type { Provider } from "@pulumi/aws/provider.js";
import type { Topic } from "@pulumi/aws/sns/topic.js";
import type * as pulumi from "@pulumi/pulumi";
import { execa } from "execa";

import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import type * as components from "../../../components/index.ts";
import { ProviderUserError } from "../../../lab/providers/shared/errors.ts";
import { serveProvider } from "../../../lab/providers/shared/main.ts";
import type { LabProvider } from "../../../lab/providers/shared/provider.ts";
import { prepareProviderArguments } from "../../../lab/providers/launch.ts";
import { bridgeTerraformProvider } from "../../../lab/providers/terraform/bridge.ts";
import { tlsProviderDefinition } from "../../../lab/providers/tls/definition.ts";
import {
  ensurePulumiCli,
  readProviderVersions,
  repositoryRoot,
} from "../../../lab/toolchain/engine.ts";
import type { PulumiCheckpoint } from "../../../scripts/cli/stack/deployment.ts";
import { buildProject, disableAutomaticLog, quickRunVariables } from "./project.ts";
import { createStandIn, type Operation, type Perform } from "./providers.ts";
import { serveProgram } from "./warmProgram.ts";
import type { World } from "./world.ts";
import { callCli } from "../inProcess/programs.ts";

export type Settings = Partial<components.EtcdClusterArgs>;

type ProgramScope = typeof components & {
  readonly pulumi: typeof pulumi;
  readonly Key: typeof Key;
  readonly Provider: typeof Provider;
  readonly Subnet: typeof Subnet;
  readonly Topic: typeof Topic;
  readonly settings: components.EtcdClusterArgs;
  readonly options: pulumi.ComponentResourceOptions;
};

/** A string selects the creation or update of the resource with that name: `etcd-m2-converge`. */
type OperationSelector = string | ((operation: Operation) => boolean);

export interface RunOptions {
  /** By default `up --yes --skip-preview`. */
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  /** A bash script that runs in the place of the command, and passes its arguments on to Pulumi. */
  readonly script?: string;
  /** These operations fail without an effect. */
  readonly failAt?: OperationSelector;
  /** Pulumi gets Ctrl-C during this operation, which takes effect. A command then fails. */
  readonly cancelAt?: OperationSelector;
  /**
   * The program gets its text, so it can use nothing around it. It is a transformation, because the
   * compiled language host cannot register a transform.
   */
  readonly transform?: pulumi.ResourceTransformation;
  /** Runs in the place of `new EtcdCluster`. Like `transform`, it is passed as text. */
  readonly program?: (scope: ProgramScope) => object;
  /** The component's resource options, as far as JSON can carry them. */
  readonly resourceOptions?: pulumi.ComponentResourceOptions;
  /** Called right after each operation has taken effect. */
  readonly observe?: (operation: Operation) => void;
  readonly env?: Readonly<Record<string, string>>;
  /** Gives the program a process of its own, as `cancelAt` and NODE_OPTIONS in `env` do. */
  readonly isCold?: boolean;
}

export interface RunResult {
  readonly failed: boolean;
  readonly said: string;
  readonly operations: readonly Operation[];
}

/** A resource of the program that has nothing to do with the cluster. */
export const unrelatedUrn = "urn:pulumi:dev::runs::aws:sns/topic:Topic::unrelated";

const region = "eu-central-1";

function isSelected(selector: OperationSelector | undefined, operation: Operation): boolean {
  return typeof selector === "function"
    ? selector(operation)
    : operation.name === selector && operation.kind !== "delete";
}

const runsProgram = ([verb]: readonly string[]): boolean => verb === "up" || verb === "preview";

export class StandInStack {
  /** The checkout whose component runs. It may change between runs. */
  product = resolve(process.env["PRODUCT"] ?? repositoryRoot);
  world: World = { resources: new Map(), applied: new Map(), voters: [] };
  /** Providers to use instead of their stand-ins, by name. */
  realProviders: Record<string, () => LabProvider> = {};
  readonly folder = mkdtempSync(join(tmpdir(), "etcd-cluster-runs-"));

  private readonly projects = new Map<string, string>();
  private readonly engine: string;

  private constructor(engine: string) {
    this.engine = engine;
  }

  static async create(): Promise<StandInStack> {
    const stack = new StandInStack(await ensurePulumiCli(() => undefined));
    for (const name of ["node", "etcd"]) writeFileSync(join(stack.folder, name), name);
    disableAutomaticLog(join(stack.folder, "home"));
    await stack.pulumi("stack", "init", "dev");
    return stack;
  }

  /** Issues real keys and certificates from now on, in place of placeholders. */
  async useRealTls(): Promise<void> {
    const folder = (await prepareProviderArguments("tls", () => undefined)).at(-1) ?? "";
    this.realProviders["tls"] = () => bridgeTerraformProvider(tlsProviderDefinition, folder);
  }

  /** Runs the program, with `settings` on top of those of a cluster with few resources. */
  async run(settings: Settings, options: RunOptions = {}): Promise<RunResult> {
    const { command = ["up", "--yes", "--skip-preview"], args = [] } = options;
    const operations: Operation[] = [];
    const perform: Perform = async (operation, apply, cancelled) => {
      operations.push(operation);
      try {
        if (isSelected(options.failAt, operation)) throw new Error("the stand-in fails");
        apply();
        options.observe?.(operation);
        if (child.killed || !isSelected(options.cancelAt, operation)) return;
        child.kill("SIGINT");
        await once(cancelled, "abort");
        if (operation.command !== undefined) throw new Error("interrupted");
      } catch (error) {
        operation.failed = true;
        throw new ProviderUserError(errorMessage(error));
      }
    };
    const servers = await Promise.all(
      Object.entries(readProviderVersions()).map(async ([name, version]) => ({
        name,
        ...(await serveProvider(
          this.realProviders[name]?.() ?? createStandIn(name, version, this.world, perform),
          undefined,
        )),
      })),
    );
    const env = {
      PULUMI_DEBUG_PROVIDERS: servers.map(({ name, port }) => `${name}:${port}`).join(),
      TRANSFORM: options.transform?.toString() ?? "",
      PROGRAM: options.program?.toString() ?? "",
      OPTIONS: JSON.stringify(options.resourceOptions ?? {}),
      SETTINGS: JSON.stringify({
        region,
        adminCidrs: ["198.51.100.0/24"],
        bastion: { create: false },
        egress: "nat",
        loadBalancer: false,
        etcdVersion: "3.7.3",
        monitoring: { enabled: false },
        artifacts: {
          node: { path: join(this.folder, "node") },
          etcd: { path: join(this.folder, "etcd") },
        },
        ...settings,
      } satisfies Settings),
      ...options.env,
    };
    const isCold = options.isCold ?? options.cancelAt ?? options.env?.["NODE_OPTIONS"];
    const isWarm = !isCold && this.product === repositoryRoot && runsProgram(command);
    const program = isWarm ? await serveProgram(this.buildEnvironment(env)) : undefined;
    const client = program === undefined ? [] : [`--client=${program.address}`];
    const child =
      options.script === undefined
        ? this.start([...command, ...args, ...client], env)
        : this.spawn("bash", [options.script, ...args, ...client], env);
    const { failed, all, timedOut } = await child;
    for (const { stop } of servers) stop();
    const said = all + ((await program?.stop()) ?? "");
    assert.ok(!timedOut, `Pulumi hangs:\n${said}`);
    return { failed, said, operations };
  }

  /** Runs a command that needs neither the program nor a provider, and returns its output. */
  async pulumi(...args: string[]): Promise<string> {
    const { failed, all, stdout } = await this.start(args);
    assert.ok(!failed, all);
    return stdout;
  }

  /** Runs `etcd-cluster` on the stack. Its calls to AWS go to `awsEndpoint`. */
  async runCli(awsEndpoint: string, ...args: string[]) {
    const env = this.buildEnvironment({
      AWS_ENDPOINT_URL: awsEndpoint,
      AWS_ACCESS_KEY_ID: "test",
      AWS_SECRET_ACCESS_KEY: "test",
      AWS_EC2_METADATA_DISABLED: "true",
      NODE_OPTIONS: "",
    });
    return callCli(args, { cwd: this.ensureProject(), env, extendEnv: false });
  }

  async exportState(): Promise<PulumiCheckpoint> {
    return JSON.parse(await this.pulumi("stack", "export", "--show-secrets")) as PulumiCheckpoint;
  }

  async importState(state: PulumiCheckpoint): Promise<void> {
    const file = join(this.folder, "import.json");
    writeFileSync(file, JSON.stringify(state));
    await this.pulumi("stack", "import", "--file", file);
  }

  /** Saves the state and the world. The result restores both, any number of times. */
  save(): () => void {
    const file = join(this.folder, ".pulumi/stacks/runs/dev.json");
    const [state, world] = [readFileSync(file), structuredClone(this.world)];
    return () => {
      writeFileSync(file, state);
      this.world = structuredClone(world);
    };
  }

  /** The path of a file that machines get, such as `boot.sh`. A test may change it between runs. */
  locateMachineFile(name: string): string {
    return join(this.ensureProject(), "../dist", name);
  }

  remove(): void {
    rmSync(this.folder, { recursive: true });
  }

  private start(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    return this.spawn("pulumi", [...args, "--non-interactive"], env);
  }

  private ensureProject(): string {
    const { folder, product, projects } = this;
    const cwd = projects.get(product) ?? buildProject(product, join(folder, `${projects.size}`));
    projects.set(product, cwd);
    return cwd;
  }

  private buildEnvironment(env: Readonly<Record<string, string>>): Record<string, string> {
    const { folder } = this;
    return {
      PATH: `${this.engine}:${process.env["PATH"] ?? ""}`,
      HOME: folder,
      PULUMI_HOME: join(folder, "home"),
      PULUMI_BACKEND_URL: `file://${folder}`,
      PULUMI_STACK: "dev",
      PULUMI_CONFIG_PASSPHRASE: "test",
      PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION: "true",
      PULUMI_SKIP_UPDATE_CHECK: "true",
      PULUMI_DIY_BACKEND_DISABLE_CHECKPOINT_BACKUPS: "true",
      NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] ?? join(folder, "compiled"),
      ...quickRunVariables,
      GOGC: "400",
      AWS_REGION: region,
      ...env,
    };
  }

  private spawn(program: string, args: readonly string[], env: Readonly<Record<string, string>>) {
    return execa(program, args, {
      cwd: this.ensureProject(),
      env: this.buildEnvironment(env),
      extendEnv: false,
      all: true,
      reject: false,
      timeout: 600_000,
    });
  }
}
