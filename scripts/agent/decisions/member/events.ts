/** Decides which of the agent's actions appear in the cluster's event log. */

import type { PendingEvent } from "../../../../components/contract/stored/events.ts";
import type { AgentAction } from "../facts.ts";

/** The event to record for a completed action; undefined for routine actions. */
export function actionToEvent(action: AgentAction, volumeId: string): PendingEvent | undefined {
  switch (action.kind) {
    case "createVolume":
      return ["volume", `${volumeId} is lost; created another volume`];
    case "formFirst":
      return ["restore", `started generation ${action.record.generation}, which is empty`];
    case "restore":
      return ["restore", `restored the source of generation ${action.record.generation}`];
    case "rejoin":
      return ["volume", "has no data, and joins again as a learner"];
    case "setAside":
      return ["volume", `set its data of generation ${action.generation} aside`];
    case "stop":
      return ["alarm", `stopped etcd: ${action.because}`];
    case "markCorrupt":
      return ["alarm", `its keys differ from a majority's: ${action.because}`];
    case "raiseCorrupt":
      return ["alarm", `raised CORRUPT: ${action.because}`];
    case "report":
      return ["rollCall", `reported to the other members: ${action.holds}`];
    case "callRoll":
      return ["rollCall", `called the roll of epoch ${action.record.epoch + 1}`];
    case "attest":
      return ["rollCall", `stopped etcd and attested its data, in epoch ${action.record.epoch}`];
    case "closeRoll":
      return ["rollCall", `closed the roll call of epoch ${action.record.epoch}`];
    case "propose":
      return [
        "restore",
        `proposed the source of generation ${action.record.generation + 1}: ${action.source.kind}`,
      ];
    case "correctRecord":
      return ["alarm", "corrected the cluster record"];
    default:
      return undefined;
  }
}
