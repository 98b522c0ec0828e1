/**
 * Real etcds, which are asked for the same things as the model's (test/model/etcdsAlone.ts) and
 * answer in the same form.
 */

import { rmSync } from "node:fs";
import { errorMessage } from "../../../lab/host/errorMessage.ts";
import { scaleDeadline } from "../deadline.ts";
import { until } from "../poll.ts";
import { EtcdProcesses, type Member } from "./etcdProcesses.ts";

/** Membership changes, named as in the model. */
export type MembershipChangeKind = "addLearner" | "addVoter" | "promote" | "remove" | "update";

/** As etcd's API names them. */
export type AlarmKind = "NOSPACE" | "CORRUPT";

/** What one member shows. */
export interface MemberView {
  /** Name of the leader, if there is one. */
  readonly leader: string;
  readonly clusterId: string;
  readonly members: readonly string[];
}

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftTerm?: string;
}

/** As `/members` has it: there is no `name` until the member has published it. */
interface ListedMember {
  readonly name?: string;
  readonly peerURLs: readonly string[];
  readonly isLearner?: boolean;
}

/**
 * Milliseconds for a request to a member without a leader, to one with, and for a look. Without a
 * leader the first and the last always run out, so they are not scaled.
 */
const timeoutMs = { alone: 700, led: scaleDeadline(10_000), look: 2000 };

/** Some members, m1 and so on, each on an address of its own. */
export class RealEtcds {
  readonly #etcd: EtcdProcesses;
  readonly #members = new Map<string, Member>();
  /** Where a member's log output since its last start begins. */
  readonly #begins = new Map<string, number>();
  readonly #statuses = new Map<string, Status>();
  readonly #added = new Map<string, number>();
  /** Members that were removed while they ran. Until it exits, such an etcd may panic at `status`. */
  readonly #removed = new Set<string>();

  constructor(folder: string, programs: string) {
    this.#etcd = new EtcdProcesses(folder, programs);
  }

  /** The members that answered the last poll. */
  get answering(): readonly string[] {
    return [...this.#statuses.keys()].sort();
  }

  /** Every member listens at a second peer address as well, which ends in "'". */
  #url(url: string): string {
    return `http://${this.#member(url.slice(0, 2)).address}:${url.endsWith("'") ? 2381 : 2380}`;
  }

  #member(name: string): Member {
    const member = this.#members.get(name) ?? this.#etcd.member(name);
    this.#members.set(name, member);
    return member;
  }

  start(name: string, startAs: "new" | "existing", initial: readonly string[]): void {
    const cluster = initial.map((url) => `${url.slice(0, 2)}=${this.#url(url)}`).join(",");
    this.#removed.delete(name);
    this.#begins.set(name, this.#etcd.readLog(this.#member(name)).length);
    this.#etcd.start(this.#member(name), [], startAs, [
      "--initial-cluster",
      cluster,
      "--listen-peer-urls",
      `${this.#url(name)},${this.#url(`${name}'`)}`,
      "--heartbeat-interval",
      "50",
      "--election-timeout",
      "500",
    ]);
  }

  async kill(name: string, data: "kept" | "lost"): Promise<void> {
    const member = this.#member(name);
    await this.#etcd.stop(member, "SIGKILL");
    if (data === "lost") rmSync(member.data, { recursive: true, force: true });
  }

  /** The id of a member that is added is in the answer. */
  async change(
    through: string,
    kind: MembershipChangeKind,
    id: string,
    url: string,
  ): Promise<{ readonly refused: string; readonly id?: string }> {
    const peerURLs = [this.#url(url)];
    if (kind === "addLearner" || kind === "addVoter") {
      // An id is derived from the address and the time in seconds, so wait to avoid a duplicate.
      await until("the next second", () => this.#added.get(url) !== Math.floor(Date.now() / 1000));
      const body = { peerURLs, isLearner: kind === "addLearner" };
      const answer = await this.#ask(through, "cluster/member/add", body);
      this.#added.set(url, Math.floor(Date.now() / 1000));
      const added = (answer.content as { member?: { ID: string } } | undefined)?.member?.ID;
      return { refused: answer.refused, ...(added === undefined ? {} : { id: added }) };
    }
    const body = { ID: id, ...(kind === "update" ? { peerURLs } : {}) };
    const answer = await this.#ask(through, `cluster/member/${kind}`, body);
    // A member that removes itself may end before it can answer.
    if (kind !== "remove" || !["", "etcdserver: server stopped"].includes(answer.refused))
      return answer;
    for (const [name, { header }] of this.#statuses)
      if (header.member_id === id) this.#removed.add(name);
    return { refused: "" };
  }

  async alarm(
    through: string,
    kind: "arm" | "disarm",
    alarm: AlarmKind,
    memberID: string,
  ): Promise<string> {
    const action = kind === "arm" ? "ACTIVATE" : "DEACTIVATE";
    return (await this.#ask(through, "maintenance/alarm", { action, memberID, alarm })).refused;
  }

  async write(through: string): Promise<string> {
    return (await this.#ask(through, "kv/put", { key: "a2V5", value: "MQ==" })).refused;
  }

  /** Ids by peer addresses. */
  async ids(through: string): Promise<readonly (readonly [url: string, id: string])[]> {
    const { content } = await this.#ask(through, "cluster/member/list", {});
    const { members } = content as { members: { ID: string; peerURLs: string[] }[] };
    return members.map(({ ID, peerURLs }) => [this.#describe({ name: "-", peerURLs }), ID]);
  }

  /** Raised alarms. */
  async alarms(through: string): Promise<readonly { kind: string; id: string }[]> {
    const { content } = await this.#ask(through, "maintenance/alarm", { action: "GET" });
    const { alarms = [] } = content as { alarms?: { memberID?: string; alarm: string }[] };
    return alarms.map(({ memberID = "0", alarm }) => ({ kind: alarm, id: memberID }));
  }

  async #ask(
    through: string,
    method: string,
    body: object,
  ): Promise<{ readonly refused: string; readonly content?: unknown }> {
    const led = (this.#statuses.get(through)?.leader ?? "0") !== "0";
    const signal = AbortSignal.timeout(led ? timeoutMs.led : timeoutMs.alone);
    try {
      const content = await this.#etcd.call(this.#member(through), method, body, signal);
      return { refused: "", content };
    } catch (error) {
      const message = errorMessage(error);
      // Its "no leader" error depends on when it lost the last one.
      const isLeaderless = signal.aborted || /request timed out|no leader/.test(message);
      return { refused: isLeaderless ? "etcdserver: request timed out" : message };
    }
  }

  /** Polls all members: the state of running ones, and the last output of those that exited. */
  async look(names: readonly string[]): Promise<Record<string, MemberView | string>> {
    const running = names.filter((name) => this.#etcd.runs(this.#member(name)));
    this.#statuses.clear();
    await Promise.all(
      running.map(async (name) => {
        if (this.#removed.has(name)) return;
        const signal = AbortSignal.timeout(timeoutMs.look);
        const member = this.#member(name);
        const status = this.#etcd.call(member, "maintenance/status", {}, signal) as Promise<Status>;
        // One that has had no leader since it was started does not answer clients.
        this.#statuses.set(name, await status.catch(() => ({ header: { member_id: "" } })));
      }),
    );
    const seen = await Promise.all(
      names.map(async (name): Promise<[string, MemberView | string]> => [
        name,
        running.includes(name) ? await this.#show(name) : this.#output(name),
      ]),
    );
    for (const [name, { header }] of this.#statuses) {
      if (header.member_id === "") this.#statuses.delete(name);
    }
    return Object.fromEntries(seen);
  }

  /** Leaders, with their terms. */
  leaders(): Record<string, string> {
    const leaders = [...this.#statuses].flatMap(([name, { header, leader, raftTerm }]) =>
      leader === header.member_id ? [[name, raftTerm ?? ""] as const] : [],
    );
    return Object.fromEntries(leaders);
  }

  async #show(name: string): Promise<MemberView> {
    const { leader } = this.#statuses.get(name) ?? {};
    const led = [...this.#statuses].find(([, { header }]) => header.member_id === leader);
    try {
      const answer = await fetch(`${this.#url(name)}/members`, {
        signal: AbortSignal.timeout(timeoutMs.look),
      });
      const members = ((await answer.json()) as ListedMember[]).map((each) => this.#describe(each));
      const clusterId = answer.headers.get("X-Etcd-Cluster-ID") ?? "";
      return { leader: led?.[0] ?? "", clusterId, members: members.sort() };
    } catch {
      return { leader: "", clusterId: "", members: [] };
    }
  }

  #describe({ name, peerURLs: [url = ""], isLearner }: ListedMember): string {
    const { hostname, port } = new URL(url);
    const owner = [...this.#members.values()].find(({ address }) => address === hostname);
    return [
      `${owner?.name ?? hostname}${port === "2381" ? "'" : ""}`,
      ...(isLearner === true ? ["learner"] : []),
      ...(name === undefined ? ["unnamed"] : []),
    ].join(" ");
  }

  /** The output of a process that has exited, since its last start. */
  #output(name: string): string {
    return this.#etcd.readLog(this.#member(name)).slice(this.#begins.get(name));
  }

  async end(): Promise<void> {
    await this.#etcd.end();
    rmSync(this.#etcd.folder, { recursive: true, force: true });
  }
}
