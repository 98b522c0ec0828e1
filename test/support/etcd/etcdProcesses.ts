/** Starts, stops and asks etcd processes on loopback. Every cluster of a test is built on it. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, openSync, closeSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { scaleDeadline } from "../deadline.ts";
import { waitFor, until } from "../poll.ts";
import { allocateAddress } from "./addresses.ts";

/** One member: what is needed to start it again. */
export interface Member {
  readonly name: string;
  readonly address: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** The data directory. */
  readonly data: string;
}

/** The etcds of one test. */
export class EtcdProcesses {
  readonly folder: string;
  readonly programs: string;
  readonly #running = new Map<string, ChildProcess>();

  /**
   * @param folder for data and logs
   * @param programs where etcd, etcdctl and etcdutl are
   */
  constructor(folder: string, programs: string) {
    this.folder = folder;
    this.programs = programs;
  }

  /** Gives a new member an address. */
  member(name: string, scheme: "http" | "https" = "http"): Member {
    const address = allocateAddress();
    return {
      name,
      address,
      clientUrl: `${scheme}://${address}:2379`,
      peerUrl: `${scheme}://${address}:2380`,
      data: join(this.folder, name),
    };
  }

  /** Starts a member's etcd. `options` override the flags that are set here. */
  start(
    member: Member,
    initial: readonly Member[],
    state: "new" | "existing",
    options: readonly string[] = [],
    env = process.env,
  ): void {
    mkdirSync(this.folder, { recursive: true });
    const output = openSync(this.#logFile(member), "a");
    const flags = [
      `--name=${member.name}`,
      `--data-dir=${member.data}`,
      "--log-level=warn",
      `--listen-client-urls=${member.clientUrl}`,
      `--advertise-client-urls=${member.clientUrl}`,
      `--listen-peer-urls=${member.peerUrl}`,
      `--initial-advertise-peer-urls=${member.peerUrl}`,
      `--initial-cluster=${initial.map((each) => `${each.name}=${each.peerUrl}`).join(",")}`,
      `--initial-cluster-state=${state}`,
      "--initial-cluster-token=test",
      // Several members keep etcd's timeout: with a shorter one, a busy host causes elections.
      ...(initial.length > 1 ? [] : ["--heartbeat-interval=50", "--election-timeout=500"]),
      ...options,
    ];
    const child = spawn(join(this.programs, "etcd"), flags, {
      env,
      stdio: ["ignore", output, output],
    });
    closeSync(output);
    this.#running.set(member.name, child);
  }

  #logFile({ name }: Member): string {
    return join(this.folder, `${name}.log`);
  }

  /** What a member has logged, in all its runs. */
  readLog(member: Member): string {
    const file = this.#logFile(member);
    return existsSync(file) ? readFileSync(file, "utf8") : "";
  }

  /** Restores a snapshot into a member's data directory, as a cluster of one. */
  async restore(file: string, member: Member, options: readonly string[] = []): Promise<void> {
    await execa(join(this.programs, "etcdutl"), [
      "snapshot",
      "restore",
      file,
      "--name",
      member.name,
      "--data-dir",
      member.data,
      "--initial-cluster",
      `${member.name}=${member.peerUrl}`,
      "--initial-advertise-peer-urls",
      member.peerUrl,
      ...options,
    ]);
  }

  /** Makes a cluster of new members and waits until it serves. */
  async form(names: readonly string[], options: readonly string[] = []): Promise<Member[]> {
    const members = names.map((name) => this.member(name));
    for (const member of members) this.start(member, members, "new", options);
    for (const member of members) await this.serving(member);
    return members;
  }

  /** Waits until a member has a leader. */
  async serving(member: Member): Promise<void> {
    await this.#waitFor(`${member.name} to serve`, async () => {
      const answer = await fetch(`${member.clientUrl}/health`);
      return answer.ok ? true : undefined;
    });
  }

  /** Sends a signal and waits for the end. */
  async stop(member: Pick<Member, "name">, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const child = this.#running.get(member.name);
    this.#running.delete(member.name);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, "exit");
    child.kill(signal);
    await exit;
  }

  /** Sends a signal that does not end it: SIGSTOP freezes it, SIGCONT lets it go on. */
  signal(member: Member, signal: "SIGSTOP" | "SIGCONT"): void {
    this.#running.get(member.name)?.kill(signal);
  }

  /** The id of its process. */
  pidOf({ name }: Member): number {
    const pid = this.#running.get(name)?.pid;
    if (pid === undefined) throw new Error(`${name} has no process`);
    return pid;
  }

  /** Whether its process runs. */
  runs({ name }: Member): boolean {
    const child = this.#running.get(name);
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** Waits until a process ends by itself. */
  async exit(member: Member): Promise<number | null> {
    await until(`${member.name} ends`, () => !this.runs(member), 60);
    return this.#running.get(member.name)?.exitCode ?? null;
  }

  /** Kills whatever still runs. */
  async end(): Promise<void> {
    await Promise.all(
      [...this.#running.keys()].map(async (name) => this.stop({ name }, "SIGKILL")),
    );
  }

  /** etcdctl against one member. */
  async etcdctl(member: Member, ...args: readonly string[]): Promise<string> {
    return this.pipeToEtcdctl("", member, ...args);
  }

  /** The same with a standard input, for a value that is too long for an argument. */
  async pipeToEtcdctl(input: string, member: Member, ...args: readonly string[]): Promise<string> {
    const flags = [
      `--endpoints=${member.clientUrl}`,
      `--dial-timeout=${scaleDeadline(2)}s`,
      `--command-timeout=${scaleDeadline(5)}s`,
    ];
    return (await execa(join(this.programs, "etcdctl"), [...flags, ...args], { input })).stdout;
  }

  /** The member that leads; waits for an election. */
  async leading(members: readonly Member[]): Promise<Member> {
    return this.#waitFor("a leader", async () => {
      for (const member of members) {
        const { id, leader } = await this.#status(member);
        if (id === leader) return member;
      }
      return undefined;
    });
  }

  /**
   * Waits until the cluster version is a given minor, `3.7`: after an upgrade, that is when the
   * last member runs it.
   */
  async worksLike(member: Member, minor: string): Promise<void> {
    await this.#waitFor(`the cluster to work like etcd ${minor}`, async () => {
      const answer = await fetch(`${member.clientUrl}/version`);
      const { etcdcluster } = (await answer.json()) as { readonly etcdcluster: string };
      return etcdcluster.startsWith(`${minor}.`) ? true : undefined;
    });
  }

  /** Waits until a member has applied what another has. */
  async caughtUp(member: Member, to: Member): Promise<void> {
    await this.#waitFor(`${member.name} to catch up`, async () => {
      const [own, other] = await Promise.all([this.#status(member), this.#status(to)]);
      return own.applied >= other.applied ? true : undefined;
    });
  }

  async #status(member: Member): Promise<{ id: string; leader: string; applied: bigint }> {
    // One that is on its way up may never answer.
    const late = AbortSignal.timeout(scaleDeadline(1000));
    const answer = (await this.call(member, "maintenance/status", {}, late)) as {
      header: { member_id: string };
      leader?: string;
      raftAppliedIndex?: string;
    };
    return {
      id: answer.header.member_id,
      leader: answer.leader ?? "0",
      applied: BigInt(answer.raftAppliedIndex ?? 0),
    };
  }

  async #waitFor<T>(what: string, attempt: () => Promise<T | undefined>): Promise<T> {
    return (await waitFor(what, 60, attempt, 50)).value;
  }

  /** Raises or disarms an alarm of any id, which etcdctl cannot. */
  async alarm(
    member: Member,
    action: "ACTIVATE" | "DEACTIVATE",
    memberID: string,
    alarm: string,
  ): Promise<void> {
    await this.call(member, "maintenance/alarm", { action, memberID, alarm });
  }

  /** Writes through etcd's JSON gateway, which needs no process per write. */
  async put(member: Member, key: string, value: string, signal?: AbortSignal): Promise<bigint> {
    const base64 = (text: string): string => Buffer.from(text).toString("base64");
    const answer = await this.call(
      member,
      "kv/put",
      { key: base64(key), value: base64(value) },
      signal,
    );
    return BigInt((answer as { header: { revision: string } }).header.revision);
  }

  /** Calls a member through etcd's JSON gateway; throws etcd's error message. */
  async call(member: Member, method: string, body: object, signal?: AbortSignal): Promise<unknown> {
    const answer = await fetch(`${member.clientUrl}/v3/${method}`, {
      method: "POST",
      body: JSON.stringify(body),
      ...(signal === undefined ? {} : { signal }),
    });
    const content = (await answer.json()) as { message?: string; error?: string };
    if (!answer.ok) throw new Error(content.message ?? content.error ?? `${answer.status}`);
    return content;
  }
}
