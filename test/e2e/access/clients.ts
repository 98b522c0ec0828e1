/** Clients in the bastion's network, which the members treat like any application's. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { SSM } from "@aws-sdk/client-ssm";
import { execa } from "execa";
import { findBastionInstanceId } from "../../../lab/cli/fault/actions.ts";
import { labAdminCredentials, labApiEndpoint, labServiceAddresses } from "../../../lab/paths.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { buildClientFlags, writeTlsFiles } from "../../support/etcd/tlsFlags.ts";
import { eventually, waitFor } from "../../support/poll.ts";
import { findMachinePid } from "../examples/people/shop.ts";
import type { Answer, BalancedConnection } from "./probe.ts";

/** Three members and the load balancer, each with two kinds of connection. */
const pathCount = 8;

/** A client's parameter exists long before the `pulumi up` that creates the cluster has ended. */
async function readConnection(client: string): Promise<BalancedConnection> {
  const lab = { endpoint: labApiEndpoint, credentials: labAdminCredentials };
  const request = { Name: `/${client}/etcd`, WithDecryption: true };
  const { Parameter } = await new SSM({ ...lab, region: "eu-central-1" }).getParameter(request);
  return JSON.parse(Parameter?.Value ?? "") as BalancedConnection;
}

/** The arguments with which nsenter runs a program in the bastion's network. */
export async function enterBastion(): Promise<string[]> {
  return ["-t", String(await findMachinePid(await findBastionInstanceId())), "-n", "--"];
}

/** For each member, the arguments with which nsenter runs plain etcdctl as this client. */
export async function prepareEtcdctl(client: string, context: TestContext): Promise<string[][]> {
  const connection = await readConnection(client);
  const folder = mkdtempSync(join(tmpdir(), "etcd-access-"));
  context.after(() => {
    rmSync(folder, { recursive: true });
  });
  const flags = buildClientFlags(writeTlsFiles(folder, connection, connection.caCertificate));
  const etcdctl = [...(await enterBastion()), join(await ensureDefaultEtcd(), "etcdctl"), ...flags];
  return connection.endpoints.map((endpoint) => [...etcdctl, `--endpoints=${endpoint}`]);
}

/** Runs probe.ts as the client `app`, and judges its answers. */
export class Probe {
  readonly #ending = new AbortController();
  readonly #folder = mkdtempSync(join(tmpdir(), "etcd-access-"));
  readonly #answers: Answer[] = [];
  /** The periods in which the client may do anything. */
  readonly #openPeriods: { from: number; to: number }[] = [];

  /** Starts as soon as the client has its connection and a network. */
  async start(): Promise<void> {
    const [connection, bastion] = await eventually(
      async () => Promise.all([readConnection("app"), enterBastion()]),
      600,
    );
    // DEP0123 warns because gRPC dials members by IP address.
    const node = [process.execPath, "--no-warnings", join(import.meta.dirname, "probe.ts")];
    // Only the VPC's resolver knows the load balancer's name.
    const resolverFile = join(this.#folder, "resolv.conf");
    writeFileSync(resolverFile, `nameserver ${labServiceAddresses.resolver}\n`);
    const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
    const withResolver = ["unshare", "--mount", "sh", "-c", script, resolverFile];
    const { stdout } = execa("nsenter", [...bastion, ...withResolver, ...node], {
      input: JSON.stringify(connection),
      cancelSignal: this.#ending.signal,
      stderr: "inherit",
      buffer: false,
      reject: false,
    });
    createInterface(stdout).on("line", (line) => this.#answers.push(JSON.parse(line) as Answer));
  }

  stop(): void {
    this.#ending.abort();
    rmSync(this.#folder, { recursive: true });
  }

  /** Allows the client everything that it sends before `work` has ended. */
  async allowDuring(work: () => Promise<void>): Promise<void> {
    const period = { from: Date.now(), to: Infinity };
    this.#openPeriods.push(period);
    await work();
    period.to = Date.now();
  }

  listAnswersSince(time: number): Answer[] {
    return this.#answers.filter(({ answeredAt }) => answeredAt >= time);
  }

  /** Waits until every path accepts the client's writes, and accepts or denies all the rest. */
  async untilAnswered(others: "accepted" | "denied"): Promise<void> {
    const since = Date.now();
    await waitFor(`the client's other requests to be ${others} on every path`, 90, () => {
      const seen = this.#answers
        .filter(({ sentAt }) => sentAt > since)
        .filter((each) => each.isAccepted === (each.request === "write" || others === "accepted"))
        .map(({ path, request }) => `${path} ${request}`);
      const distinct = [...new Set(seen)].toSorted();
      assert.equal(distinct.length, 4 * pathCount, distinct.join("\n"));
      return Promise.resolve(true);
    });
  }

  assertNeverExceeded(since: number): void {
    const exceeding = this.listAnswersSince(since)
      .filter(({ request, isAccepted }) => isAccepted && request !== "write")
      .filter(({ sentAt, answeredAt }) =>
        this.#openPeriods.every(({ from, to }) => answeredAt < from || sentAt > to),
      )
      .map((each) => `${new Date(each.sentAt).toISOString()} ${each.path} ${each.request}`);
    const ends = [...exceeding.slice(0, 5), "…", ...exceeding.slice(-5)].join("\n");
    assert.equal(exceeding.length, 0, `etcd accepted ${exceeding.length} requests:\n${ends}`);
  }

  /** How long after a moment each path first accepted a write, the earliest first. */
  describeFirstWrites(time: number): string {
    const writes = this.listAnswersSince(time).filter(
      ({ request, isAccepted }) => isAccepted && request === "write",
    );
    const delays = [...Map.groupBy(writes, ({ path }) => path)].map(
      ([path, [first]]) => `${path} ${(((first?.answeredAt ?? NaN) - time) / 1000).toFixed(1)} s`,
    );
    return delays.join(", ");
  }
}
