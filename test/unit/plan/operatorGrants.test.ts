/** Tests which changes of `operators` may follow each other. */

import type { OperatorOptions } from "../../../components/contract/access/operatorOptions.ts";
import {
  checkOperatorGrants,
  deriveOperatorGrants,
  updateOperatorGrants,
  type OperatorGrants,
} from "../../../components/plan/changes/operatorGrants.ts";
import { flattenSettings } from "../../../components/plan/settings/flatten.ts";
import { resolveClusterOptions } from "../../../components/plan/settings/options.ts";

const admin: OperatorOptions = { sshPublicKey: "first", role: "admin" };
const viewer: OperatorOptions = { ...admin, role: "viewer" };
const newKey = { ...admin, sshPublicKey: "second" };
const again = { ...admin, generation: 2 };

test.each<[string, OperatorOptions[][], OperatorOptions, string[]]>([
  ["no change", [[admin], [admin]], admin, []],
  ["a promotion that is undone", [[viewer], [admin]], viewer, []],
  ["a return with a new key", [[admin], []], newKey, []],
  ["a return on purpose, and the run after it", [[admin], [], [again]], again, []],
  ["a removal that is undone later", [[admin], [], []], admin, ["2"]],
  ["a removed admin as a viewer", [[admin], []], viewer, ["2"]],
  ["a removed viewer as an admin", [[viewer], []], admin, ["2"]],
  ["a demotion that is undone", [[admin], [viewer]], admin, ["2"]],
  ["a replaced key", [[admin], [newKey]], admin, ["2"]],
  ["a second removal that is undone", [[admin], [], [again], []], again, ["3"]],
  ["a generation that was lowered before the removal", [[again], [admin], []], again, ["3"]],
])("%s", (_, runs, lea, requiredGeneration) => {
  const grants = runs.reduce<OperatorGrants>(updateOperatorGrants, undefined);
  const problems = checkOperatorGrants(grants, { lea });
  expect(problems.map(({ remedy }) => remedy.split(" ").at(-1))).toEqual(requiredGeneration);
});

test("the operators of an earlier release are known from its settings", () => {
  const args = { operators: { "a.smith": viewer, lea: newKey } };
  const settings = flattenSettings(args, resolveClusterOptions("etcd", args));
  expect(deriveOperatorGrants(settings)).toEqual(updateOperatorGrants({}, [viewer, newKey]));
});
