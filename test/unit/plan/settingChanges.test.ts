/** Tests the message about changed settings, and the check of a run that may only renew. */

import {
  checkRenewOnly,
  describeSettingChanges,
  listSecretSettings,
  listSettingChanges,
  secretOutputMarker,
} from "../../../components/plan/changes/settingChanges.ts";

const lastCompleted = { settings: {}, inputs: {} };
const state = { lastCompleted, unfinishedChanges: [], memberNames: ["m1", "m2", "m3"] };
const restart = "Members restart, one at a time, and keep their machines.";
const nothing = "No member restarts or gets a new machine.";

test.each([
  ["maxTxnOps", "128", "256", restart],
  ["compaction.mode", "periodic", "off", restart],
  ["rootAuthorities", "1", "1+2", restart],
  ["rootAuthorities", "1+2", "2+1", nothing],
  ["artifacts.node.sha256", "a", "b", nothing],
  ["adminCidrs[0]", "10.0.0.0/8", "10.0.0.0/9", nothing],
  ["size", "3", "5", `${nothing} Members join or leave, one at a time.`],
  ["instanceType", "t3.small", "t3.large", "Members get new machines, one at a time."],
  ["amiId", "ami-1", "ami-2", "Members with another image get new machines, one at a time."],
])("%s from %s to %s", (path, from, to, effect) => {
  expect(describeSettingChanges([{ path, from, to }], state)).toBe(
    `This run changes ${path} from ${from} to ${to}. ${effect}`,
  );
});

test.each([
  ["revokedClientKeys.shop", "1", "2", true],
  ["revokedClientKeys.shop", undefined, "0", false],
  ["certificateAuthorities", "1", "1+2", false],
  ["certificateAuthorities", "1+2", "2+1", false],
  ["certificateAuthorities", "2+1", "2", true],
  ["certificateAuthorities", "1+2", "1", true],
  ["rootAuthorities", "2+1", "2", true],
  ["accessControl.enabled", "false", "true", true],
  ["accessControl.enabled", "true", "false", false],
])("%s from %s to %s makes clients reconnect: %s", (path, from, to, reconnects) => {
  const settings = from === undefined ? {} : { [path]: from };
  const message = describeSettingChanges([{ path, from, to }], {
    ...state,
    lastCompleted: { settings, inputs: {} },
  });
  expect(message?.endsWith("all clients have to reconnect.")).toBe(reconnects);
  expect(message?.includes("first deletes all of etcd's users and roles")).toBe(
    path === "accessControl.enabled" && to === "true",
  );
});

test("a revocation in an upgrade names the restarts", () => {
  const changes = ["revokedClientKeys.shop", "package.sha256"].map((path) => ({
    path,
    from: "1",
    to: "2",
  }));
  expect(describeSettingChanges(changes, state)).toMatch(
    /`etcd-cluster restart` for each member\.$/,
  );
});

test("taking back an unfinished grant may disconnect clients", () => {
  const path = "accessControl.users.app[0].prefix";
  expect(describeSettingChanges([], { ...state, unfinishedChanges: [path] })).toBe(
    `This run takes back an unfinished change of ${path}. ${nothing} Clients may have to reconnect.`,
  );
});

test("only taking back an unfinished change has a message without a change", () => {
  expect(describeSettingChanges([], state)).toBeUndefined();
  expect(describeSettingChanges([], { ...state, unfinishedChanges: ["logLevel"] })).toBe(
    `This run takes back an unfinished change of logLevel. ${restart}`,
  );
});

test("a value stays hidden after its secret has left the config", () => {
  const settings = {
    "tags.a": "x-token",
    "tags.b": "part",
    domain: "d",
    "machines.bootScript": "s",
  };
  const secrets = { "p:one": "token", "p:two": '{"b":"part"}', "etcd-cluster:domain": "D" };
  const before = { settings, secretSettings: listSecretSettings(settings, secrets) };
  expect(describeSettingChanges(listSettingChanges(before, lastCompleted), state)).toBe(
    `This run changes tags.a, tags.b, domain, machines.bootScript. ${nothing}`,
  );
});

test("a value that becomes a secret output is not shown", () => {
  const before = { settings: { "tags.a": "token" }, inputs: {} };
  const after = { settings: {}, inputs: { "tags.a": secretOutputMarker } };
  expect(describeSettingChanges(listSettingChanges(before, after), state)).toBe(
    `This run changes tags.a. ${nothing}`,
  );
});

const differs = "this run may only renew certificates, but it differs from the last completed one";

test.each([
  ["", []],
  ["0", []],
  ["1", [differs]],
  [" True\r", [differs]],
  ["yes", ["1 or 0 is expected"]],
])("ETCD_CLUSTER_RENEW_ONLY=%j", (value, rules) => {
  const problems = checkRenewOnly(value, [{ path: "size", from: "5", to: "3" }], state, false);
  expect(problems.map(({ rule }) => rule)).toEqual(rules);
});
