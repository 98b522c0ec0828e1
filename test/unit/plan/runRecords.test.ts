/** Tests which records are refused, and which keys may follow a run that did not finish. */

import {
  begunRunSchema,
  clientLedgerSchema,
  completedRunSchema,
  keySettingsSchema,
  unknownValueMarker,
} from "../../../components/contract/stored/runRecords.ts";
import {
  checkRecordsPresent,
  checkRunRecord,
} from "../../../components/plan/changes/runRecords.ts";
import {
  appendKeys,
  checkUnfinishedKeys,
} from "../../../components/plan/changes/unfinishedKeys.ts";

const garbled = "a partial or failed run has left unknown values in it";

test.each<[object, string[]]>([
  [{ revokedKeys: { app: 1 } }, []],
  [{ revokedKeys: { app: 1 }, version: 1 }, []],
  [Object.fromEntries(Object.entries(unknownValueMarker)), [garbled]],
  [{ firstRoot: unknownValueMarker }, [garbled]],
  [{ version: 1, tags: {} }, ["it has none of its fields"]],
  [{ revokedKeys: { app: "1" } }, ["its field revokedKeys.app is invalid"]],
  [{ version: 2 }, ["it has version 2, and this release reads only version 1"]],
])("the ledger %j has the problems %j", (outputs, rules) => {
  const problems = checkRunRecord("issued", clientLedgerSchema, outputs);
  expect(problems.map(({ rule }) => rule)).toEqual(rules);
});

test("an empty record is lost only if another shows that it was stored", () => {
  const listLost = (completed?: object, begun?: object) =>
    checkRecordsPresent({
      completed: completed && completedRunSchema.parse(completed),
      begun: begun && begunRunSchema.parse(begun),
      places: undefined,
      network: undefined,
      cluster: {},
    }).map(({ path }) => path.split(" ")[2]);
  expect(listLost(undefined, { run: 2 })).toEqual([]);
  expect(listLost({ size: 3 })).toEqual([]);
  expect(listLost(undefined, { run: 2, completedRun: 1 })).toEqual(["Transition"]);
  expect(listLost({ run: 1 })).toEqual(["Begun"]);
});

describe.each(["certificateAuthorities", "rootAuthorities"])("%s", (path) => {
  const toKeys = (value: string) =>
    keySettingsSchema.parse({ certificateAuthorities: "1", [path]: value });
  const listRemedies = (shape: object, begun: string[], after: string) =>
    checkUnfinishedKeys(
      { shape, unfinishedKeys: begun.map(toKeys).reduce(appendKeys, []) },
      toKeys(after),
    ).map(({ remedy }) => remedy.split(",")[0]);

  test.each<[string[], string, string[]]>([
    [["1+2"], "1", []],
    [["2+1"], "1+2", []],
    [["2+1"], "1", ["set it to 2+1"]],
    [["1+2", "2+1", "1+2"], "1", ["set it to 1+2"]],
    [["1"], "2+1", ["set it to 1"]],
    [["2"], "2+1", ["set it to 2"]],
    [["2"], "2", []],
  ])("after the unfinished runs %j, %s needs %j", (begun, after, remedies) => {
    expect(listRemedies({}, begun, after)).toEqual(remedies);
  });

  test("a rebuilt record allows no step", () => {
    const shape = { isRebuilt: true, [path]: "1+2" };
    expect(listRemedies(shape, [], "1+2")).toEqual([]);
    expect(listRemedies(shape, [], "2+1")).toEqual(["set it to 1+2"]);
  });
});
