/** Tests which access settings apply when Pulumi's newest desired state is not the approved one. */

import type { MemberConfig } from "../../../../../components/contract/stored/memberConfig.ts";
import {
  fetchDesiredStateJson,
  type Machine,
} from "../../../../../scripts/agent/adapters/machine/desiredState.ts";
import { loadCachedWantedAccess } from "../../../../../scripts/agent/adapters/machine/wantedState.ts";

jest.mock("../../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  fetchDesiredStateJson: jest.fn(),
}));
jest.mock("../../../../../scripts/agent/adapters/os/files.ts", () => ({
  readFileIfExists: () => Promise.resolve("a".repeat(64)),
}));

function buildState(name: string, rotations: object): MemberConfig {
  const access = { enabled: true, users: [], passwordKeys: [`/etcd/m1/${name}`] };
  return { access, certificates: { authorities: "1", ...rotations } } as unknown as MemberConfig;
}

test.each([
  [{}, {}, "wanted"],
  [{ authorities: "2+1" }, { authorities: "2" }, "wanted"],
  [{ authorities: "1+2" }, { authorities: "1" }, "wanted"],
  [{ roots: "1+2" }, {}, "wanted"],
  // These come from a stale Pulumi state, and the member refuses them in its turn.
  [{ authorities: "2" }, { authorities: "1" }, "approved"],
  [{ authorities: "2+1" }, { authorities: "1" }, "approved"],
  [{ roots: "2" }, { roots: "2+1" }, "approved"],
  [{ roots: "2" }, {}, "approved"],
])("from %j to %j, the %s passwords apply", async (from, to, expected) => {
  jest.mocked(fetchDesiredStateJson).mockResolvedValue(JSON.stringify(buildState("wanted", to)));
  const access = await loadCachedWantedAccess({} as Machine, buildState("approved", from));
  expect(access.passwordKeys).toEqual([`/etcd/m1/${expected}`]);
});
