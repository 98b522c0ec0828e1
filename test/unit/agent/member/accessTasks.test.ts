/** Tests which failures of the access check are logged. */

import type { Machine } from "../../../../scripts/agent/adapters/machine/desiredState.ts";
import { tickAccessCheck } from "../../../../scripts/agent/member/accessTasks.ts";

let mockState = "";

jest.mock("../../../../scripts/agent/adapters/machine/clientBlock.ts", () => ({
  areClientsBlocked: () => false,
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadCachedApprovedState: () => Promise.resolve({}),
}));
jest.mock("../../../../scripts/agent/adapters/os/lock.ts", () => ({
  withLock: () => Promise.reject(new Error("14 UNAVAILABLE")),
}));
jest.mock("../../../../scripts/agent/adapters/os/systemd.ts", () => ({
  queryEtcdServiceState: () => Promise.resolve(mockState),
}));

test.each([
  ["inactive", undefined],
  ["activating", undefined],
  ["active", "Error: 14 UNAVAILABLE"],
  ["unknown", "Error: 14 UNAVAILABLE"],
])("while etcd is %s, a failed check throws %s", async (state, failure) => {
  mockState = state;
  expect(await tickAccessCheck({} as Machine, () => undefined).catch(String)).toBe(failure);
});
