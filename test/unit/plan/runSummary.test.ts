/** Tests the summary of a run, and the check of a run that may only renew. */

import { checkRenewOnly } from "../../../components/plan/changes/renewOnly.ts";
import type { RunDescription } from "../../../components/plan/changes/runRecords.ts";
import { summarizeRun } from "../../../components/plan/changes/runSummary.ts";
import {
  compareSettings,
  listSecretSettings,
  secretOutputMarker,
} from "../../../components/plan/changes/settingChanges.ts";

type Settings = Record<string, string>;

const lastCompleted = { settings: {}, inputs: {} };
const state = { lastCompleted, unfinishedChanges: [], memberNames: ["m1", "m2", "m3"] };
const restart = "Members restart on their machines, one at a time, so their clients reconnect.";
const nothing = "Clients keep their connections: no member restarts or gets a new machine.";
const reconnect = "This run takes access away, so all clients have to reconnect.";
const tagNote =
  "A member's machine and root disk keep their tags until the machine is replaced, as by `etcd-cluster replace`.";

function summarize(before: RunDescription, after: RunDescription): string[] | undefined {
  const compared = compareSettings(before, after);
  return summarizeRun(compared, { ...state, lastCompleted: before })?.split("\n");
}

const summarizeSettings = (before: Settings, after: Settings) =>
  summarize({ settings: before, inputs: {} }, { settings: after, inputs: {} });

/** @param permissions such as `read /app/` */
function grant(user: string, ...permissions: string[]): Settings {
  return Object.fromEntries(
    permissions.flatMap((permission, index) => {
      const [, access = "", prefix = ""] = /^(\w+) (.*)$/s.exec(permission) ?? [];
      const entry = `accessControl.users${user}[${index}]`;
      return [
        [`${entry}.prefix`, prefix],
        [`${entry}.access`, access],
      ];
    }),
  );
}

test.each([
  ["maxTxnOps", "128", "256", restart],
  ["compaction.mode", "periodic", "off", restart],
  ["rootAuthorities", "1", "1+2", restart],
  ["rootAuthorities", "1+2", "2+1", nothing],
  ["artifacts.node.sha256", "a", "b", nothing],
  ["loadBalancer", "false", "true", nothing],
  ["size", "3", "5", "Members join or leave, one at a time, so the clients' endpoints change."],
  ["accessControl.enabled", "true", "false", "Every client certificate gets full access."],
  [
    "loadBalancer",
    "true",
    "false",
    "Clients that rely on the earlier loadBalancer may no longer reach the cluster.",
  ],
  [
    "instanceType",
    "t3.small",
    "t3.large",
    "Members get new machines, one at a time, so their clients reconnect.",
  ],
  [
    "amiId",
    "ami-1",
    "ami-2",
    "Members with another image get new machines, one at a time, so their clients reconnect.",
  ],
])("%s from %s to %s", (path, from, to, effect) => {
  expect(summarizeSettings({ [path]: from }, { [path]: to })).toEqual([
    effect,
    `  ~ ${path}: from ${from} to ${to}`,
  ]);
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
  const lines = summarizeSettings(from === undefined ? {} : { [path]: from }, { [path]: to });
  expect(lines?.[0]?.startsWith(reconnect)).toBe(reconnects);
  expect(lines?.at(-1)?.includes("first deletes all of etcd's users and roles")).toBe(
    path === "accessControl.enabled" && to === "true",
  );
});

describe("each client has one line", () => {
  const orders = {
    "accessControl.enabled": "true",
    "the certificate of orders": "issued",
    ...grant(".orders", "readwrite /orders/", "read /shared/"),
  };
  const search = {
    'clientCertificates["search.v2"].parameterName': "/teams/search",
    "the certificate of search.v2": "issued into /teams/search",
    ...grant('["search.v2"]', "readwrite /search/", "read /orders/"),
  };

  test("when it is added", () => {
    expect(summarizeSettings(orders, { ...orders, ...search })).toEqual([
      nothing,
      "  + client search.v2: adds readwrite /search/, read /orders/; certificate issued into /teams/search",
    ]);
  });

  test("when it leaves", () => {
    const after = { ...orders, 'revokedClientKeys["search.v2"]': "1" };
    expect(summarizeSettings({ ...orders, ...search }, after)).toEqual([
      reconnect,
      "  - client search.v2: drops readwrite /search/, read /orders/; revokes key 1; no certificate",
    ]);
  });

  test.each([
    [["read /shared/", "readwrite /orders/"], nothing, "only the order changes"],
    [["readwrite /orders/", "read "], nothing, "adds read all keys; drops read /shared/"],
    [["readwrite /orders/", "read /shared/", "read /a, b "], nothing, 'adds read "/a, b "'],
    [
      ["read /shared/", "readwrite /orders/eu/"],
      reconnect,
      "adds readwrite /orders/eu/; drops readwrite /orders/",
    ],
  ])("when it gets %j", (permissions, effect, details) => {
    expect(summarizeSettings(orders, { ...orders, ...grant(".orders", ...permissions) })).toEqual([
      effect,
      `  ~ client orders: ${details}`,
    ]);
  });

  test("when several of its keys are revoked", () => {
    const revoke = (count: string) => ({ ...orders, "revokedClientKeys.orders": count });
    expect(summarizeSettings(revoke("1"), revoke("3"))).toEqual([
      reconnect,
      "  ~ client orders: revokes keys 2 to 3",
    ]);
  });

  test("without a secret prefix, although only the kind of access changes", () => {
    const secretSettings = ["accessControl.users.orders[1].prefix"];
    const settings = {
      ...orders,
      "accessControl.users.orders[1].access": "readwrite",
      "revokedClientKeys.orders": "1",
    };
    expect(summarize({ settings: orders, inputs: {} }, { settings, secretSettings })).toEqual([
      reconnect,
      "  ~ client orders: secret permissions; revokes key 1",
    ]);
  });

  test("when its connection is no longer delivered", () => {
    const after = {
      "the certificate of search.v2": "issued",
      ...grant('["search.v2"]', "readwrite /search/", "read /orders/"),
    };
    expect(summarizeSettings(search, after)?.[1]).toBe(
      "  ~ client search.v2: certificate from issued into /teams/search to issued",
    );
  });
});

test("an operator has one line, with the key's fingerprint, before the other settings", () => {
  // ssh-keygen -l prints this fingerprint for this key.
  const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINc9DNi345cpwnqK1sBOZYbgHMsMiWghXB1bt0eTMHKk";
  const fingerprint = "SHA256:Jql/siNX9UtUREQaiaR5V8wQuhAn0S9tkwVjpTApb2M";
  const operator = (name: string, role: string) => ({
    [`operators.${name}.sshPublicKey`]: key,
    [`operators.${name}.role`]: role,
  });
  expect(
    summarizeSettings(
      { spot: "false", ...operator("oncall", "viewer"), ...operator("leaver", "admin") },
      { spot: "true", ...operator("oncall", "admin"), ...operator("joiner", "viewer") },
    ),
  ).toEqual([
    nothing,
    "  ~ operator oncall: role from viewer to admin",
    `  + operator joiner: sshPublicKey ${fingerprint}; role viewer`,
    `  - operator leaver: sshPublicKey ${fingerprint}; role admin`,
    "  ~ spot: from false to true",
  ]);
});

test("a list has one line, and only a dropped entry can cut clients off", () => {
  const listCidrs = (...cidrs: string[]) =>
    Object.fromEntries(cidrs.map((cidr, index) => [`clientCidrs[${index}]`, cidr]));
  const [a, b, c] = ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16"];
  expect(summarizeSettings(listCidrs(b, c), listCidrs(a, b, c))).toEqual([
    nothing,
    `  ~ clientCidrs: adds ${a}`,
  ]);
  expect(summarizeSettings(listCidrs(a, b), listCidrs(b, c))).toEqual([
    "Clients that rely on the earlier clientCidrs may no longer reach the cluster.",
    `  ~ clientCidrs: adds ${c}; drops ${a}`,
  ]);
});

const cutOff = (setting: string) =>
  `Clients that rely on the earlier ${setting} may no longer reach the cluster.`;

test.each([
  [{}, { hostedZone: "none" }, cutOff("hostedZone")],
  [{}, { hostedZone: "Z123" }, cutOff("hostedZone")],
  [{ hostedZone: "none" }, {}, nothing],
  [{ "clientCidrs[0]": "10.1.0.0/24" }, { "clientCidrs[0]": "10.1.0.0/16" }, nothing],
  [{ "clientCidrs[0]": "10.1.0.0/16" }, { "clientCidrs[0]": "10.1.0.0/24" }, cutOff("clientCidrs")],
])("the first line from %j to %j", (before, after, effect) => {
  expect(summarizeSettings(before, after)?.[0]).toBe(effect);
});

test("one of two outputs that leaves a list is dropped", () => {
  const one = { "machines.securityGroupIds[0]": "(an output)" };
  expect(summarizeSettings({ ...one, "machines.securityGroupIds[1]": "(an output)" }, one)).toEqual(
    [cutOff("machines.securityGroupIds"), "  ~ machines.securityGroupIds: drops (an output)"],
  );
});

test.each([
  [["clientCidrs[0]"], cutOff("clientCidrs")],
  [undefined, "Clients may have to reconnect."],
])(
  "after an unfinished change of %j, another value may take it back",
  (unfinishedChanges, effect) => {
    const compared = [{ path: "clientCidrs[0]", from: undefined, to: "10.2.0.0/16" }];
    expect(summarizeRun(compared, { ...state, unfinishedChanges })?.split("\n")[0]).toBe(effect);
  },
);

test("a tag's change says when it reaches the machines, unless they are replaced now", () => {
  const [before, after] = [{ "tags.costCenter": "4711" }, { "tags.costCenter": "4712" }];
  const line = "  ~ tags.costCenter: from 4711 to 4712";
  expect(summarizeSettings(before, after)).toEqual([nothing, line, tagNote]);
  expect(summarizeSettings(before, { ...after, instanceType: "t3.large" })).not.toContain(tagNote);
});

test("a revocation in an upgrade names the restarts", () => {
  const atVersion = (n: string) => ({ "revokedClientKeys.shop": n, "package.sha256": n });
  expect(summarizeSettings(atVersion("1"), atVersion("2"))?.at(-1)).toMatch(
    /`etcd-cluster restart` for each member\.$/,
  );
});

test("taking back an unfinished grant may disconnect clients", () => {
  const path = "accessControl.users.app[0].prefix";
  expect(summarizeRun([], { ...state, unfinishedChanges: [path] })).toBe(
    `Clients may have to reconnect.\nThis run takes back an unfinished change of ${path}.`,
  );
});

test("only taking back an unfinished change has a message without a change", () => {
  expect(summarizeSettings({ size: "3" }, { size: "3" })).toBeUndefined();
  expect(summarizeRun([], { ...state, unfinishedChanges: ["logLevel"] })).toBe(
    `${restart}\nThis run takes back an unfinished change of logLevel.`,
  );
});

test("a value stays hidden after its secret has left the config", () => {
  const settings = {
    "tags.a": "x-token",
    "tags.b": "part",
    "adminCidrs[0]": "10.0.0.0/8",
    "machines.bootScript": "s",
  };
  const secrets = { "p:one": "token", "p:two": '{"b":"part"}', "etcd-cluster:adminCidrs": "A" };
  const before = { settings, inputs: {}, secretSettings: listSecretSettings(settings, secrets) };
  expect(summarize(before, lastCompleted)).toEqual([
    nothing,
    "  ~ tags.a: secret value",
    "  ~ tags.b: secret value",
    "  ~ adminCidrs: secret values",
    "  ~ machines.bootScript: secret value",
    tagNote,
  ]);
});

test("a value that becomes a secret output is not shown", () => {
  const before = { settings: { "tags.a": "token" }, inputs: {} };
  const after = { settings: {}, inputs: { "tags.a": secretOutputMarker } };
  expect(summarize(before, after)).toEqual([nothing, "  ~ tags.a: secret value", tagNote]);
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

test("a run that may only renew passes with equal settings", () => {
  expect(checkRenewOnly("1", [{ path: "size", from: "3", to: "3" }], state, false)).toEqual([]);
});
