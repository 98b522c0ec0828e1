/** Tests a Pulumi state whose keys are older than those in the bucket's key record. */

import { staleStateMessage } from "../../../components/contract/access/authorities.ts";
import type { RecordedClusterState } from "../../../components/plan/changes/runRecords.ts";
import { catchUpWithKeyRecord } from "../../../components/plan/changes/staleState.ts";
import { checkUnfinishedKeys } from "../../../components/plan/changes/unfinishedKeys.ts";

const firstKeys = { certificateAuthorities: "1", rootAuthorities: "1", sshKeyGeneration: 1 };
const ledger = { certificates: [], keyOwners: [], revokedKeys: {} };

function catchUp(path: string, values: Record<"state" | "cluster" | "program", unknown>) {
  const buildKeys = (value: unknown) => ({ ...firstKeys, [path]: value });
  const state = { shape: buildKeys(values.state), unfinishedKeys: [], members: [{}], run: 1 };
  const record = { ...ledger, keys: buildKeys(values.cluster), size: 1, attempt: 1 };
  return catchUpWithKeyRecord(
    state as unknown as RecordedClusterState,
    ledger,
    record,
    buildKeys(values.program),
  );
}

const listProblems = (...args: Parameters<typeof catchUp>) => catchUp(...args).problems;

function buildRefusal(path: string, remedy: string): object[] {
  return [{ path, remedy: expect.stringContaining(remedy) as unknown }];
}

describe.each(["certificateAuthorities", "rootAuthorities"])("after a rotation of %s", (path) => {
  test.each(["1", "1+2", "2+1"])("%s does not bring the dropped CA back", (program) => {
    expect(listProblems(path, { state: "1+2", cluster: "2", program })).toMatchObject(
      buildRefusal(path, "set to 2 ("),
    );
  });

  test("a state that has the new CA's key continues at the cluster's step", () => {
    expect(listProblems(path, { state: "1+2", cluster: "2", program: "2" })).toEqual([]);
  });

  test.each(["1", "2"])("a state that lacks the new CA's key is refused at %s", (program) => {
    expect(listProblems(path, { state: "1", cluster: "2", program })).toMatchObject(
      buildRefusal(path, staleStateMessage),
    );
  });

  test.each(["1", "2"])("%s drops no CA while either may have signed for members", (program) => {
    expect(listProblems(path, { state: "2+1", cluster: "1+2", program })).toMatchObject(
      buildRefusal(path, "set it to 2+1 or 1+2,"),
    );
  });

  test.each(["1+2", "2+1"])("%s is applied to every member in that case", (program) => {
    expect(catchUp(path, { state: "2+1", cluster: "1+2", program })).toMatchObject({
      problems: [],
      state: { attempt: 2, unfinishedKeys: [{ ...firstKeys, [path]: "1+2" }] },
    });
  });

  test("after members have refused 2, the way back needs the earlier state and key record", () => {
    const at = (value: string) => ({ ...firstKeys, [path]: value });
    const failed = {
      shape: at("2+1"),
      unfinishedKeys: [at("2")],
    } as unknown as RecordedClusterState;
    expect(checkUnfinishedKeys(failed, at("2+1")).map(({ remedy }) => remedy)).toEqual([
      "set it to 2, and let one `pulumi up` finish. If a member has missed the previous step, it refuses, and names the way back: `etcd-cluster runbook a-ca-was-dropped-too-early`",
    ]);
    expect(listProblems(path, { state: "2+1", cluster: "2", program: "1+2" })).toMatchObject(
      buildRefusal(path, "set to 2 ("),
    );
    const { problems, state } = catchUp(path, { state: "2+1", cluster: "2+1", program: "1+2" });
    expect([...problems, ...checkUnfinishedKeys(state, at("1+2"))]).toEqual([]);
  });

  test.each([
    ["1+2", "1", "2+1"],
    ["2", "2+1", "2+3"],
    ["2+1", "2+1", "2"],
  ])("a state at %s with a record at %s may go on to %s", (state, cluster, program) => {
    expect(catchUp(path, { state, cluster, program })).toMatchObject({
      problems: [],
      isBehind: false,
    });
  });
});

test("a state that lacks the cluster's SSH keys must go on to the next generation", () => {
  const path = "sshKeyGeneration";
  const refusal = buildRefusal(path, "set to 3 (");
  expect(
    [1, 2, 3].map((program) => listProblems(path, { state: 1, cluster: 2, program })),
  ).toMatchObject([refusal, refusal, []]);
});
