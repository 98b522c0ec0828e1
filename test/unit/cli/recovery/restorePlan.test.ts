/** Tests who stops for a restore, and who is fenced. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findPlanDrift,
  planClusterRestore,
  describeRestoreSteps,
  type MemberRestoreReport,
} from "../../../../scripts/cli/recovery/plan.ts";
import { hasRestoreSource } from "../../../../scripts/cli/recovery/source.ts";

const roster = ["m1", "m2", "m3"];
const survey = {
  cluster: "shop",
  generation: 4,
  roster,
  hasQuorum: false,
  isRestoring: false,
  sees: ["m1"],
  canAttest: true,
};
const answers = (name: string, changes: Partial<typeof survey> = {}): MemberRestoreReport => ({
  name,
  survey: { ...survey, ...changes },
  isFenced: false,
});
const silent = (name: string, isFenced = false): MemberRestoreReport => ({
  name,
  survey: "no answer in time",
  isFenced,
});

function parts(members: MemberRestoreReport[], named: string[] = []) {
  const { present, proposed, fenced, obstacles } = planClusterRestore(members, named);
  return [present, proposed, fenced, obstacles.map((text) => text.slice(0, 2))].map(String);
}

test("members that answer are never fenced", () => {
  const plan = planClusterRestore(
    roster.map((name) => answers(name, { hasQuorum: true })),
    [],
  );
  assert.deepEqual(describeRestoreSteps(plan), [
    "take a backup of the present data",
    "stop etcd on m1, m2, m3; the present data stays on the volumes, set aside",
    "start the next generation; all watches end, and clients have to read their keys again",
    "verify every member",
  ]);
});

test("a silent member is proposed for fencing only if no peer sees it", () => {
  assert.deepEqual(parts([answers("m1"), silent("m2"), silent("m3")]), ["m1", "m2,m3", "", ""]);
  const seen = [answers("m1"), answers("m2", { sees: ["m3"] }), silent("m3")];
  assert.deepEqual(parts(seen), ["m1,m2", "", "", "m3"]);
  assert.deepEqual(parts(seen, ["m3"]), ["m1,m2", "", "", ""]);
});

test("a member without a volume cannot attest, and one that was fenced stays so", () => {
  const members = [answers("m1"), answers("m2", { canAttest: false }), silent("m3", true)];
  assert.deepEqual(parts(members), ["m1", "m2", "m3", ""]);
});

test("nothing is planned without a member to do it, or on different records", () => {
  assert.throws(
    () => planClusterRestore([answers("m1"), silent("m2", true), silent("m3")], ["m1"]),
    /no member can do the restore:\n {2}m1: named by --fence\n {2}m2: fenced.*\n {2}m3: no answer in time$/,
  );
  assert.throws(
    () => planClusterRestore([answers("m1"), answers("m2", { generation: 5 }), silent("m3")], []),
    /different cluster records/,
  );
  assert.throws(
    () => planClusterRestore([answers("m1"), answers("m2")], []),
    /has the member m3, and Pulumi's state does not/,
  );
});

test("a source is named once, and not in the future", () => {
  assert.deepEqual([{}, { from: "b", copy: "k" }, { beforeRevision: "7" }].map(hasRestoreSource), [
    false,
    true,
    true,
  ]);
  assert.equal(hasRestoreSource({ from: "b", beforeRevision: "7" }), true);
  assert.throws(() => hasRestoreSource({ from: "b", copy: "k", at: "1h" }), /only one of --copy/);
  assert.throws(() => hasRestoreSource({ at: "2999-01-01T00:00:00Z" }), /is in the future/);
});

test("what a member to be fenced sees counts too", () => {
  const members = [answers("m1"), answers("m2", { sees: ["m3"] }), silent("m3")];
  assert.deepEqual(parts(members, ["m2"]), ["m1", "", "", "m3"]);
});

test("fenced members get machines again if no quorum can do without them", () => {
  const plan = planClusterRestore([answers("m1"), silent("m2", true), silent("m3", true)], []);
  assert.deepEqual([plan.named, plan.fenced], [["m2", "m3"], []]);
});

test("a plan does not hold for a cluster that has changed while the operator read it", () => {
  const shown = planClusterRestore([answers("m1"), answers("m2"), silent("m3")], []);
  const after = (...members: MemberRestoreReport[]) =>
    findPlanDrift(shown, planClusterRestore(members, []));
  assert.deepEqual(
    [
      after(answers("m1"), answers("m2"), silent("m3")),
      after(answers("m1", { hasQuorum: true }), answers("m2"), silent("m3")),
      after(answers("m1"), answers("m2"), answers("m3")),
      after(answers("m1", { sees: ["m3"] }), answers("m2"), silent("m3")),
      after(answers("m1"), silent("m2"), silent("m3")),
      after(answers("m1", { generation: 5 }), silent("m2"), silent("m3")),
    ],
    [
      undefined,
      "the cluster has a quorum again",
      "m3 came back, or was fenced",
      "m3 came back, or was fenced",
      "m2 stopped answering",
      "generation 5 has begun",
    ],
  );
});

test("the plan names a member that was added with etcdctl", () => {
  const reports = roster.map((name) => ({
    ...answers(name),
    survey: { ...survey, unexpected: ["ab12"] },
  }));
  assert.deepEqual(describeRestoreSteps(planClusterRestore(reports, [])).slice(1, -2), [
    "leave out etcd's member ab12, which the stack lacks; if it runs, stop it first",
  ]);
});
