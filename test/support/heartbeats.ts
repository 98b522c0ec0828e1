/** Reads the signal of scripts/machine/root-disk-watch.py. */

import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { tcpPorts } from "../../components/contract/names/ports.ts";
import { scaleDeadline } from "./deadline.ts";

export async function readHeartbeats(host: string): Promise<number> {
  const signal = AbortSignal.timeout(scaleDeadline(30_000));
  const answer = await text(connect({ host, port: tcpPorts.heartbeat, signal }));
  assert.match(answer, /^\d+\n$/);
  return Number(answer);
}
