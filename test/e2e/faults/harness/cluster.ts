/** Brings up and inspects the cluster that the fault lines share. */

import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { z } from "zod";
import {
  findBastionInstanceId,
  healAllFaults,
  setApiFaultSeed,
} from "../../../../lab/cli/fault/actions.ts";
import {
  findLeaderName,
  locateMembers,
  readStackMembers,
  type LabMember,
  type DeclaredMember,
} from "../../../../lab/cli/fault/members.ts";
import { takeLabInventory } from "../../../../lab/machines/inventory.ts";
import { getMachineNamespace } from "../../../../lab/machines/machines.ts";
import { labEnvironment, make, must, repository, run, uninterrupted } from "../../lab/support.ts";
import { BucketView } from "./bucket.ts";
import { HistoryJudge } from "./historyJudge.ts";
import type { ClientTls } from "../writer/endpoint.ts";
import { WriterProcess, type WriterOptions } from "../writer/process.ts";

/** A stack for the tests: its name, and how it differs from the tracked dev stack. */
export interface TestStack {
  readonly name: string;
  readonly settings: Readonly<Record<string, unknown>>;
  /** Whether to use a lab that is already running, and leave it running. */
  readonly keep: boolean;
}

/** The stack of the fault tests: the cheap one, with every timeout as short as possible. */
export const faultsStack: TestStack = {
  // Labs side by side each need a file of their own.
  name: `faults${process.env["ETCD_LAB_NAME"] ?? ""}`,
  settings: {
    "etcd-cluster:clusterName": "etcd-faults",
    "etcd-cluster:backendQuotaGiB": 0.25,
    // Spot instances get more kinds of notices.
    "etcd-cluster:spot": true,
    "etcd-cluster:recovery": { quorumLossSeconds: 10, volumeLossSeconds: 30 },
    "etcd-cluster:backup": { everyMinutes: 1 },
  },
  keep: process.env["FAULT_KEEP"] === "1",
};

/** The dev stack under another name: no timer is shortened. */
export const defaultsStack: TestStack = {
  name: `faultsdefaults${process.env["ETCD_LAB_NAME"] ?? ""}`,
  settings: { "etcd-cluster:clusterName": "etcd-defaults" },
  keep: faultsStack.keep,
};

/** Where the config of a tests' stack is. */
export function configFile({ name }: TestStack): string {
  return join(repository, `Pulumi.${name}.yaml`);
}

/** Writes the stack's config; not tracked (.gitignore), and there only while its tests run. */
export function writeConfig(stack: TestStack, settings = stack.settings): void {
  const dev = parse(readFileSync(join(repository, "Pulumi.dev.yaml"), "utf8")) as {
    config: Record<string, unknown>;
  };
  writeFileSync(configFile(stack), stringify({ config: { ...dev.config, ...settings } }));
}

const outputSchema = z.object({
  caCertificate: z.string(),
  clientCertificate: z.string(),
  clientKey: z.string(),
  userCertificates: z.record(z.string(), z.object({ certificate: z.string(), key: z.string() })),
  backupBucket: z.string(),
});

/** The stack's outputs about its cluster; new after every build. */
interface Deployed {
  readonly declared: readonly DeclaredMember[];
  readonly bucket: string;
  readonly tls: ClientTls;
  /** Certificates of the access control users, by name. */
  readonly users: Readonly<Record<string, Omit<ClientTls, "ca">>>;
}

async function readDeployed(environment: Record<string, string>): Promise<Deployed> {
  const { stdout } = await must(
    "pulumi",
    ["stack", "output", "--json", "--show-secrets", "--non-interactive"],
    { env: environment, timeoutSeconds: 60 },
  );
  const outputs = outputSchema.parse(JSON.parse(stdout));
  return {
    declared: await readStackMembers(environment),
    bucket: outputs.backupBucket,
    users: outputs.userCertificates,
    tls: {
      ca: outputs.caCertificate,
      certificate: outputs.clientCertificate,
      key: outputs.clientKey,
    },
  };
}

/** What a writer does beside its streams, and with which certificate. */
export type Load = Pick<WriterOptions, "retrying" | "once" | "changing" | "loadPercent"> & {
  /** The etcd user that sends the requests; the operator by default. */
  readonly user?: string;
  /** The machine in whose network it runs; the bastion by default. */
  readonly machineId?: string;
};

/**
 * AWS's failures in these tests: by default new ones each time. `WEATHER=<number>` repeats the ones
 * that a run has printed, and `WEATHER=calm` turns them off.
 */
function weatherOf(request = process.env["WEATHER"]): number | undefined {
  return request === "calm" ? undefined : Number(request || randomInt(1e9));
}

/** The cluster under test, and everything that a line needs of it. */
export class Cluster {
  readonly environment: Record<string, string>;
  readonly #stack: TestStack;
  readonly #weather = weatherOf();
  #deployed: Deployed;

  private constructor(stack: TestStack, environment: Record<string, string>, deployed: Deployed) {
    this.#stack = stack;
    this.environment = environment;
    this.#deployed = deployed;
  }

  /** Brings the lab up from nothing. `FAULT_KEEP=1` uses a running one of this stack. */
  static async up(stack: TestStack = faultsStack): Promise<Cluster> {
    writeConfig(stack);
    if (!stack.keep) await make("down", { STACK: stack.name }, 120);
    const outcome = await make("up", { STACK: stack.name, ...uninterrupted }, 1800);
    assert.equal(outcome.code, 0, `${outcome.stdout}\n${outcome.stderr}`);
    const environment = await labEnvironment(stack.name);
    const cluster = new Cluster(stack, environment, await readDeployed(environment));
    process.stdout.write(`AWS's weather: WEATHER=${cluster.#weather ?? "calm"}\n`);
    // The official provider retries this often; the lab's gives up early, so that no run waits for
    // minutes on a lab that is gone.
    process.env["AWS_MAX_ATTEMPTS"] ??= "25";
    await setApiFaultSeed(cluster.#weather);
    return cluster;
  }

  /** Reads the stack again after a new build. */
  async reload(): Promise<void> {
    this.#deployed = await readDeployed(this.environment);
  }

  /** The members that the stack declares. */
  get declared(): readonly DeclaredMember[] {
    return this.#deployed.declared;
  }

  /** Takes the lab down and checks that nothing is left of it. */
  static async down(stack: TestStack = faultsStack): Promise<void> {
    if (stack.keep) return;
    const outcome = await make("down", { STACK: stack.name }, 180);
    rmSync(configFile(stack), { force: true });
    assert.equal(outcome.code, 0, outcome.stdout + outcome.stderr);
    for (const [kind, things] of Object.entries(takeLabInventory()))
      assert.deepEqual(things, [], kind);
  }

  /** The bucket, as its owner sees it. */
  bucketView(): BucketView {
    return new BucketView(this.region, this.#deployed.bucket);
  }

  /** A client's certificate and key. */
  get tls(): ClientTls {
    return this.#deployed.tls;
  }

  get region(): string {
    return this.environment["AWS_REGION"] ?? "";
  }

  /** Where the members are now. */
  members(): Promise<LabMember[]> {
    return locateMembers(this.declared);
  }

  /** The members as leader and followers. */
  async roles(): Promise<{ leader: LabMember; followers: LabMember[]; all: LabMember[] }> {
    const all = await this.members();
    const name = await findLeaderName(all);
    const leader = all.find((member) => member.name === name);
    assert.ok(leader, "no member leads");
    return { leader, followers: all.filter((member) => member !== leader), all };
  }

  /** The address of a member, which outlives its machines. */
  addressOf(name: string): string {
    const found = this.declared.find((member) => member.name === name);
    assert.ok(found, `no member ${name}`);
    return found.address;
  }

  /** A writer among the lab's clients. */
  async writer(
    prefix: string,
    streams: number,
    { user, machineId, ...load }: Load = {},
  ): Promise<WriterProcess> {
    const { tls } = this.#deployed;
    return WriterProcess.start({
      members: this.declared,
      prefix,
      streams,
      tls,
      machineId: machineId ?? (await findBastionInstanceId()),
      ...(user === undefined ? {} : { as: { ca: tls.ca, ...this.#pairOf(user) } }),
      ...load,
    });
  }

  /** The judge's clients; they continue until it is asked for its verdict. */
  async historyJudge(): Promise<HistoryJudge> {
    const addresses = this.declared.map(({ address }) => address);
    const network = `--net=/run/netns/${getMachineNamespace(await findBastionInstanceId())}`;
    return HistoryJudge.start(addresses, this.tls, ["nsenter", network]);
  }

  #pairOf(user: string): Omit<ClientTls, "ca"> {
    const pair = this.#deployed.users[user];
    assert.ok(pair, `the stack has no certificate of ${user}`);
    return pair;
  }

  /** Ends everything that a failed line has left behind. */
  async heal(): Promise<void> {
    await healAllFaults(this.declared.map(({ zone }) => zone));
    await setApiFaultSeed(this.#weather);
  }

  get name(): string {
    return String(this.#stack.settings["etcd-cluster:clusterName"]);
  }

  /** Runs `etcd-cluster`, which must succeed, and returns its stdout. */
  async runCli(...args: readonly string[]): Promise<string> {
    const options = { env: this.environment, timeoutSeconds: 600 };
    return (await must("etcd-cluster", args, options)).stdout;
  }

  /** `etcd-cluster verify`, which must pass. */
  async verify(): Promise<void> {
    await must("etcd-cluster", ["verify"], { env: this.environment, timeoutSeconds: 120 });
  }

  /** All that `etcd-cluster status --verbose` prints, whether or not the cluster is healthy. */
  async statusText(): Promise<string> {
    const options = { env: this.environment, timeoutSeconds: 120 };
    const outcome = await run("etcd-cluster", ["status", "--verbose"], options);
    return outcome.stdout + outcome.stderr;
  }
}
