/** Tests that crashes and hand-overs have the time at which they happened. */

import { moveLeadership } from "../../../../scripts/agent/adapters/etcd/leadership.ts";
import { listCrashedRuns } from "../../../../scripts/agent/adapters/machine/crashes.ts";
import { recordEvent } from "../../../../scripts/agent/adapters/machine/eventSpool.ts";
import { runOrThrow } from "../../../../scripts/agent/adapters/os/process.ts";

jest.mock("../../../../scripts/agent/adapters/machine/eventSpool.ts");
jest.mock("../../../../scripts/agent/adapters/os/files.ts");
jest.mock("../../../../scripts/agent/adapters/os/process.ts");

afterEach(() => jest.restoreAllMocks());

test("a crash has the time of the exit, not of the restart", async () => {
  const exit = { COMMAND: "ExecStart", EXIT_CODE: "exited", EXIT_STATUS: "2" };
  const lines = [
    { MESSAGE_ID: "98e322203f7a4ed290d09fe03c09fe15", __REALTIME_TIMESTAMP: "7000000", ...exit },
    { MESSAGE_ID: "5eb03494b6584870a536b337290809b3", __REALTIME_TIMESTAMP: "9000000" },
  ].map((line) => JSON.stringify({ ...line, INVOCATION_ID: "a" }));
  jest.mocked(runOrThrow).mockResolvedValue(lines.join("\n"));
  expect(await listCrashedRuns(undefined)).toEqual([{ id: "a", end: "exit code 2", at: 7000 }]);
});

test("a hand-over has the time of the request, so that it precedes its election", async () => {
  const clock = jest.spyOn(Date, "now").mockReturnValue(1000);
  const moveLeader = () => Promise.resolve(void clock.mockReturnValue(1500));
  await moveLeadership({ moveLeader }, { from: "m1", to: { id: "b2", name: "m2" }, because: "x" });
  expect(jest.mocked(recordEvent).mock.calls).toEqual([
    ["election", "moved leadership from m1 to m2, because x", 1000],
  ]);
});
