/** The part of a migration during which neither etcd accepts the clients' writes. */

import { TakeoverError, type DestinationWriter } from "./destinationWriter.ts";
import {
  endpointByError,
  isTransientEtcdError,
  type FailoverEtcdClient,
} from "./failoverClient.ts";
import { listRaisedEtcdAlarms, makeEtcdReadOnly, makeEtcdWritable } from "./readOnly.ts";

/** A switch follows a round of under two seconds, so one that takes longer than this has stalled. */
const stalledSwitchMs = 3000;

/** The hand-over was sent, but not confirmed. The source has been left read-only. */
export class UnconfirmedHandOverError extends Error {}

export interface SwitchoverRequest {
  readonly from: FailoverEtcdClient;
  readonly to: FailoverEtcdClient;
  readonly target: DestinationWriter;
  readonly say: (text: string) => void;
  /** Copies the last changes, and returns their revision; throws to cancel the hand-over. */
  readonly finishCopy: () => Promise<bigint>;
}

/**
 * Makes the source read-only, and hands the destination over. After an error the source becomes
 * writable again, unless the move may be complete: its writes would never reach the destination.
 *
 * @returns the destination's revision, and how long writes stopped
 */
export async function switchToDestination(
  request: SwitchoverRequest,
): Promise<{ revision: bigint; stopMilliseconds: number }> {
  const { from, to, target, say, finishCopy } = request;
  const wasStopped = (await listRaisedEtcdAlarms(from)).includes("moved");
  const began = performance.now();
  const stallTimer = setTimeout(() => {
    say(
      "The switch is waiting for an answer, and the old etcd may be refusing writes meanwhile. A request is retried for a minute; Ctrl-C gives up sooner.",
    );
    // Only a connection in use is pinged. If both are dead, the second is now noticed in parallel.
    to.revision().catch(() => undefined);
  }, stalledSwitchMs);
  try {
    await makeEtcdReadOnly(from);
    const revision = await target.handOver(await finishCopy());
    return { revision, stopMilliseconds: Math.round(performance.now() - began) };
  } catch (error) {
    clearTimeout(stallTimer);
    if (error instanceof TakeoverError) throw error;
    if (target.hasSentHandOver)
      throw new UnconfirmedHandOverError("the hand-over was not confirmed", { cause: error });
    if (!isOutOfReach(to, error) && (await target.isTakenOver())) throw new TakeoverError();
    if (!wasStopped) await makeEtcdWritable(from);
    throw error;
  } finally {
    clearTimeout(stallTimer);
  }
}

/** Whether the error is the last of a minute of failed requests to this etcd. */
function isOutOfReach({ access }: FailoverEtcdClient, error: unknown): boolean {
  const endpoint = endpointByError.get(error as object) ?? "";
  return isTransientEtcdError(error) && access.endpoints.includes(endpoint);
}
