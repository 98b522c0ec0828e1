/** Decides which of the agent's actions appear in the cluster's event log. */

import type { PendingEvent } from "../../../../components/contract/stored/events.ts";
import type { AgentAction } from "../facts.ts";

/** The event for a completed action; undefined if it is routine, or records its own. */
export function actionToEvent(action: AgentAction): PendingEvent | undefined {
  switch (action.kind) {
    case "formFirst":
      return ["restore", `started generation ${action.record.generation}, which is empty`];
    case "restore":
      return ["restore", `restored the source of generation ${action.record.generation}`];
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
