/** Tests when a command that waits for the agent gives up. */

import { NonRetryableError } from "../../../../../components/contract/util/retry.ts";
import {
  AgentRefusalWatch,
  type AgentState,
} from "../../../../../scripts/agent/adapters/machine/agentState.ts";
import { readFileIfExists } from "../../../../../scripts/agent/adapters/os/files.ts";

jest.mock("../../../../../scripts/agent/adapters/os/files.ts", () => ({
  readFileIfExists: jest.fn(),
}));

describe("a refusal of the agent", () => {
  let now: number;
  let watch: AgentRefusalWatch;
  const at = (seconds: number, state: AgentState | undefined): Promise<void> => {
    now = 1000 * seconds;
    jest
      .mocked(readFileIfExists)
      .mockImplementation((path) =>
        Promise.resolve(
          state !== undefined && path.endsWith("state.json") ? JSON.stringify(state) : undefined,
        ),
      );
    return watch.look();
  };
  const refused: AgentState = { state: "refused", reason: "the volume holds xfs" };

  beforeEach(() => {
    jest.spyOn(performance, "now").mockImplementation(() => now);
    watch = new AgentRefusalWatch("m1");
  });
  afterEach(() => {
    jest.restoreAllMocks();
  });

  it("ends the command with its reason after ten seconds", async () => {
    await at(100, refused);
    await at(109, refused);
    const ended = at(110, refused);
    await expect(ended).rejects.toThrow(NonRetryableError);
    await expect(ended).rejects.toThrow("m1: refused: the volume holds xfs. Waiting does not help");
  });

  it("starts counting again once the agent has withdrawn it; a wait is no refusal", async () => {
    await at(0, refused);
    await at(9, { state: "waiting", wait: "quorum" });
    await at(11, refused);
    await at(20, refused);
    await at(21, undefined);
    await expect(at(40, { state: "failing", reason: "S3" })).resolves.toBeUndefined();
  });
});
