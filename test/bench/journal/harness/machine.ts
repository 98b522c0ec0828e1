/**
 * A machine that runs as its own process, so that its memory can be limited. It gets one order,
 * reports how long each part took, and stays until it is killed.
 */

import { createHash } from "node:crypto";
import { createWriteStream, readFileSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { AgentMachine, installStubs } from "../../../support/agent/agentMachine.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { createS3Client } from "../../../support/agent/fakeS3.ts";

/** What the machine is told. */
export interface Order {
  readonly base: string;
  /** Where S3 listens. */
  readonly endpoint: string;
  readonly etcdFolder: string;
  /** What to copy before, for comparison: keys in the bucket. */
  readonly keys: readonly string[];
}

/** Its answer: seconds per step, and where its etcd serves. */
export interface Done {
  readonly seconds: Readonly<Record<string, number>>;
  /** What the agent and its programs used from the attestation until the data was restored. */
  readonly processorSeconds: number;
  readonly clientUrl: string;
}

/** The processor time of this process, and of its children that have ended. */
function readProcessorSeconds(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)?.split(" ") ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

/** Copies objects from the bucket into a file, and waits for the disk. */
async function copy({ base, endpoint, keys }: Order): Promise<void> {
  const file = join(base, "copy");
  const parts = async function* (): AsyncGenerator<Buffer> {
    for (const key of keys) {
      const hash = createHash("sha256");
      const answer = await fetch(`${endpoint}/bucket/${key}`);
      if (answer.body === null) throw new Error(`${key} is empty`);
      for await (const part of answer.body as AsyncIterable<Uint8Array>) {
        hash.update(part);
        yield Buffer.from(part);
      }
      if (!key.includes(hash.digest("hex"))) throw new Error(`${key} has other content`);
    }
  };
  await pipeline(Readable.from(parts()), createWriteStream(file));
  const written = await open(file, "r+");
  await written.sync();
  await written.close();
  await rm(file);
}

async function recover(order: Order): Promise<Done> {
  const seconds: Record<string, number> = {};
  const timed = async <T>(what: string, work: () => Promise<T>): Promise<T> => {
    const from = performance.now();
    const result = await work();
    seconds[what] = (performance.now() - from) / 1000;
    return result;
  };
  await timed("copy", async () => copy(order));
  installStubs(order.base);
  const machine = new AgentMachine(
    order.base,
    "m1",
    createS3Client(order.endpoint),
    order.etcdFolder,
  );
  const usedBefore = readProcessorSeconds();
  for (const kind of ["attest", "propose", "restore"]) {
    const action = await timed(kind, async () => machine.round());
    if (action.kind !== kind) throw new Error(`${JSON.stringify(action)} in place of ${kind}`);
  }
  const processorSeconds = readProcessorSeconds() - usedBefore;
  const etcd = new EtcdProcesses(join(order.base, "logs"), order.etcdFolder);
  const member = { ...etcd.member("m1"), data: machine.at("var/lib/etcd/data") };
  await timed("start", async () => {
    etcd.start(member, [member], "existing", ["--quota-backend-bytes", String(8 * 2 ** 30)]);
    await etcd.serving(member);
    await etcd.put(member, "after", "1");
  });
  return { seconds, processorSeconds, clientUrl: member.clientUrl };
}

// The test has ended, whatever happened to it.
process.once("disconnect", () => process.exit());
process.once("message", (order: Order) => {
  void recover(order).then((done) => process.send?.(done));
});
