/** Three `etcdctl lock` and three `etcdctl elect` that wait for each other. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { Etcd3 } from "etcd3";
import { execa } from "execa";
import { until, poll } from "../poll.ts";
import type { Member } from "./etcdProcesses.ts";

/** An etcd, and the login for it. */
interface End {
  readonly member: Member;
  readonly auth?: { readonly username: string; readonly password: string };
}

const names = ["B", "C", "A"];

/** The contenders of one test. */
export class Contenders {
  readonly #programs: string;
  readonly #running: (PromiseLike<unknown> & { kill(signal: "SIGKILL"): boolean })[] = [];
  readonly #clients: Etcd3[] = [];
  /** The contenders' keys, in the order of their arrival. */
  readonly #queues = { lock: [] as string[], election: [] as string[] };

  constructor(programs: string) {
    this.#programs = programs;
  }

  /** Starts them one after another. */
  async queueUp(end: End): Promise<void> {
    const client = this.#connect(end);
    for (const name of names) {
      this.#start(end, "lock", "--ttl=600", "lock");
      this.#start(end, "elect", "election", name);
      for (const [prefix, queue] of Object.entries(this.#queues)) {
        const findNewKey = async () =>
          (await client.getAll().prefix(`${prefix}/`).keys()).find((key) => !queue.includes(key));
        queue.push(await poll(findNewKey, 60));
      }
    }
  }

  /** Asks another etcd's own lock and election whose turn it is, while one after another leaves. */
  async assertSameTurns(end: End): Promise<void> {
    const client = this.#connect(end);
    const call = async (
      method: string,
      body: object,
      token = "",
    ): Promise<Record<string, string>> => {
      const request = { method: "POST", body: JSON.stringify(body) };
      const headers = token === "" ? {} : { Authorization: token };
      const answer = await fetch(`${end.member.clientUrl}/v3/${method}`, { ...request, headers });
      return (await answer.json()) as Record<string, string>;
    };
    const login = { name: end.auth?.username, password: end.auth?.password };
    const { token } = end.auth ? await call("auth/authenticate", login) : {};
    const holders: string[] = [];
    for (const key of this.#queues.lock.toReversed()) {
      const lease = BigInt(`0x${key.slice("lock/".length)}`).toString();
      void call("lock/lock", { name: btoa("lock"), lease }, token).then(
        (answer) => holders.push(atob(answer["key"] ?? "")),
        () => undefined,
      );
    }
    const observer = this.#start(end, "elect", "--listen", "election");
    const leaders = (): string[] =>
      observer.text.split("\n").filter((line) => names.includes(line));
    for (let turn = 1; turn <= names.length; turn += 1) {
      await until(`turn ${turn}`, () => holders.length >= turn && leaders().length >= turn, 60);
      assert.deepEqual(holders, this.#queues.lock.slice(0, turn));
      assert.deepEqual(leaders(), names.slice(0, turn));
      for (const queue of Object.values(this.#queues))
        await client.delete().key(queue[turn - 1] ?? "");
    }
  }

  /** Ends them. */
  async stop(): Promise<void> {
    for (const client of this.#clients) client.close();
    for (const child of this.#running) child.kill("SIGKILL");
    await Promise.all(this.#running);
  }

  #connect({ member, auth }: End): Etcd3 {
    const client = new Etcd3({ hosts: member.clientUrl, ...(auth && { auth }) });
    this.#clients.push(client);
    return client;
  }

  #start({ member, auth }: End, ...args: string[]): { text: string } {
    const login = auth ? [`--user=${auth.username}:${auth.password}`] : [];
    const words = [`--endpoints=${member.clientUrl}`, ...login, ...args];
    const child = execa(join(this.#programs, "etcdctl"), words, { reject: false });
    this.#running.push(child);
    const output = { text: "" };
    child.stdout.on("data", (chunk: Buffer) => (output.text += chunk.toString()));
    return output;
  }
}
