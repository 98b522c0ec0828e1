/** A process that makes many or large puts. Its order comes on stdin, because it contains a key. */

import { randomBytes } from "node:crypto";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { clientOf, reasonOf, type ClientTls } from "../../../e2e/faults/writer/endpoint.ts";

export interface BulkLoad {
  readonly prefix: string;
  readonly puts: number;
  /** The puts go round this many keys. */
  readonly keys: number;
  readonly valueBytes: number;
  readonly clients: number;
  readonly putsPerRequest?: number;
  readonly putsPerSecond?: number;
  /** Whether to stop at the first put that etcd refuses for its quota. */
  readonly endsAtNoSpace?: boolean;
}

export interface BulkOutcome {
  readonly seconds: number;
  /** How many attempts failed, by reason. Each was repeated until it succeeded. */
  readonly failures: Readonly<Record<string, number>>;
}

const attemptTimeoutMs = 30_000;
const requestTimeoutMs = 180_000;

const order = (await json(process.stdin)) as BulkLoad & { addresses: string[]; tls: ClientTls };
const { prefix, puts, keys, putsPerRequest = 1, putsPerSecond = Infinity } = order;
const connections = order.addresses.map((address) => clientOf(address, order.tls));
const failures: Record<string, number> = {};
const startedAt = performance.now();
let nextPut = 0;

async function sendRequest(first: number, client: number): Promise<void> {
  const requests = Array.from({ length: Math.min(putsPerRequest, puts - first) }, (_, offset) => ({
    key: Buffer.from(`${prefix}${(first + offset) % keys}`),
    value: randomBytes(order.valueBytes),
  }));
  const [only] = requests.length === 1 ? requests : [];
  const success = requests.map((put) => ({ request_put: put }));
  const giveUpAt = performance.now() + requestTimeoutMs;
  for (let turn = client; performance.now() < giveUpAt; turn += 1) {
    const kv = connections[turn % connections.length]?.kv;
    if (kv === undefined) throw new Error("the order names no member");
    const options = { deadline: Date.now() + attemptTimeoutMs };
    try {
      await (only === undefined ? kv.txn({ success }, options) : kv.put(only, options));
      return;
    } catch (error) {
      const reason = reasonOf(error);
      failures[reason] = (failures[reason] ?? 0) + 1;
      if (order.endsAtNoSpace === true && reason.includes("database space exceeded")) {
        nextPut = puts;
        return;
      }
      await sleep(500);
    }
  }
  throw new Error(`put ${first} of ${puts} was never acknowledged: ${JSON.stringify(failures)}`);
}

async function runClient(client: number): Promise<void> {
  while (nextPut < puts) {
    const first = nextPut;
    nextPut += putsPerRequest;
    await sleep(Math.max(0, startedAt + (1000 * first) / putsPerSecond - performance.now()));
    await sendRequest(first, client);
  }
}

await Promise.all(Array.from({ length: order.clients }, (_, client) => runClient(client)));
for (const connection of connections) connection.close();
const outcome: BulkOutcome = {
  seconds: Math.round(performance.now() - startedAt) / 1000,
  failures,
};
process.stdout.write(JSON.stringify(outcome));
