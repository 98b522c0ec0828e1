/** Tests which actions are told as events. */

import type { PendingEvent } from "../../../../../components/contract/stored/events.ts";
import { actionToEvent } from "../../../../../scripts/agent/decisions/member/events.ts";
import type { AgentAction } from "../../../../../scripts/agent/decisions/facts.ts";
import { record } from "../../facts.ts";

const on = { record: record({ generation: 3, epoch: 7 }) };

it.each<[AgentAction, PendingEvent | undefined]>([
  [{ kind: "idle" }, undefined],
  [{ kind: "callRoll", ...on }, ["rollCall", "called the roll of epoch 8"]],
  [{ kind: "closeRoll", ...on, because: "" }, ["rollCall", "closed the roll call of epoch 7"]],
  [
    { kind: "propose", ...on, source: { kind: "new" } },
    ["restore", "proposed the source of generation 4: new"],
  ],
  [{ kind: "restore", ...on }, ["restore", "restored the source of generation 3"]],
])("an event names the epoch or generation that its action leads to: %#", (action, told) => {
  expect(actionToEvent(action)).toEqual(told);
});
