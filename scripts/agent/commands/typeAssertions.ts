/**
 * Assertions about the types of the agent's responses. Nothing imports this file: it is among the
 * sources because `npm run typecheck` leaves the tests out.
 */

import type {
  AgentResponse,
  MismatchedFieldPaths,
} from "../../../components/contract/api/agentApi.ts";
import type { AgentState } from "../adapters/machine/agentState.ts";
import type { UpkeepState } from "../upkeep/upkeepState.ts";

/** Does not compile unless `Paths` is empty; the compiler's message names the paths. */
type AssertNone<Paths extends never> = Paths;

/** The released fields that `status --json` passes on from the agent's own state. */
interface ReleasedStatusFields {
  agent: { state: string; wait: string; reason: string };
  upkeep: {
    at: number;
    problems: { backup: string };
    newest: { key: string; takenAt: number };
    drill: { at: number; ok: boolean; by: string; said: string };
    defragmentation: { at: number; said: string };
  };
}

export type ReleasedFieldsAreKept = AssertNone<
  MismatchedFieldPaths<{ agent: AgentState; upkeep: UpkeepState }, ReleasedStatusFields>
>;

/** A status in which an optional field is renamed, and another field has a new type. */
type ChangedStatus = Omit<AgentResponse<"status">, "agent" | "revision"> & {
  agent: { state: string; wait?: string; because?: string };
  revision: string;
};
type ChangedPaths = ".agent.reason" | ".revision";
type ReportedPaths = MismatchedFieldPaths<ChangedStatus, AgentResponse<"status">>;

export type EveryChangeIsReported = AssertNone<Exclude<ChangedPaths, ReportedPaths>>;
export type OnlyChangesAreReported = AssertNone<Exclude<ReportedPaths, ChangedPaths>>;
