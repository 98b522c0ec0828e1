/** Writes to the member during a fault, and checks afterwards that nothing is lost. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Etcd3 } from "etcd3";
import { until } from "../../../support/poll.ts";
import { stepSeconds } from "./guest.ts";
import type { Member } from "./member.ts";

function connectClient(member: Member): Etcd3 {
  const read = (name: string) => Buffer.from(member.readFile(name));
  return new Etcd3({
    hosts: "https://localhost:2379",
    credentials: {
      rootCertificate: read("ca.crt"),
      certChain: read("client.crt"),
      privateKey: read("client.key"),
    },
    defaultCallOptions: () => ({ deadline: Date.now() + 5000 }),
  });
}

/**
 * Runs `act` under a writer. Afterwards etcd must take writes again, on its own data, and have all
 * that it acknowledged. Returns their number.
 */
export async function runUnderWriter(
  member: Member,
  act: (countWrites: () => number) => Promise<unknown>,
): Promise<number> {
  const prefix = `/writer/${randomUUID()}/`;
  const acknowledged: string[] = [];
  const ending = new AbortController();
  const write = async () => {
    let client = connectClient(member);
    for (let number = 0; !ending.signal.aborted; number += 1) {
      try {
        await client.put(`${prefix}${number}`).value(number);
        acknowledged.push(String(number));
        await sleep(100);
      } catch {
        client.close();
        await sleep(1000);
        client = connectClient(member);
      }
    }
    client.close();
  };
  const waitForWrites = async () => {
    const wanted = acknowledged.length + 20;
    await until("etcd takes writes", () => acknowledged.length >= wanted, stepSeconds);
  };
  const writing = write();
  try {
    await waitForWrites();
    await act(() => acknowledged.length);
    await waitForWrites();
  } finally {
    ending.abort();
    await writing;
  }
  const values = await member.etcdctl(["get", "--prefix", prefix, "--print-value-only"]);
  const stored = new Set(values.split("\n"));
  assert.deepEqual(
    acknowledged.filter((value) => !stored.has(value)),
    [],
  );
  assert.doesNotMatch(await member.run("ls /var/lib/etcd"), /set-aside/);
  return acknowledged.length;
}
