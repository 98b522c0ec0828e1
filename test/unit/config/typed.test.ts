/**
 * Tests settings as people type them: what is unambiguous equals its clean form, and the rest names
 * cause and command.
 */

import fc from "fast-check";

import { settingsTable } from "../../../components/plan/settings/table.ts";
import { listUnusedSettingWarnings } from "../../../components/plan/settings/unused.ts";
import { formatRedactedProblems, parseStackConfig } from "../../../config.ts";
import { listFoldedScriptWarnings } from "../../../scripts/program/literalValues.ts";
import { bastionKeys } from "../../support/bastionKeys.ts";

type Values = Record<string, unknown>;

/** Pulumi hands over text; lists and objects as JSON. */
function raw(values: Values): Record<string, string> {
  return Object.fromEntries(
    Object.entries({
      "aws:region": "eu-central-1",
      adminCidrs: ["198.51.100.0/24"],
      ...values,
    }).map(([key, value]) => [
      key.includes(":") ? key : `etcd-cluster:${key}`,
      typeof value === "string" ? value : JSON.stringify(value),
    ]),
  );
}

const read = (values: Values, stackFile = "", project = "etcd-cluster") =>
  parseStackConfig(raw(values), () => "", { stackFile, project });

const message = (values: Values, encrypted: string[] = [], project?: string): string =>
  formatRedactedProblems(read(values, "", project).problems, raw(values), encrypted);

const blocks = ["203.0.113.7/32", "192.0.2.0/24"];
const login = { host: "b.example", ...bastionKeys };

test.each<[Values, Values]>([
  [{ deletionProtection: "no" }, { deletionProtection: false }],
  [{ grpcGateway: " Yes\r\n" }, { grpcGateway: true }],
  [{ monitoring: { enabled: "OFF" } }, { monitoring: { enabled: false } }],
  [{ monitoring: "false" }, { monitoring: { enabled: false } }],
  [{ bastion: "true" }, { bastion: { create: true } }],
  [{ recovery: "Manual" }, { recovery: { mode: "manual" } }],
  [{ compaction: "off" }, { compaction: { mode: "off" } }],
  [{ adminCidrs: "203.0.113.7/32" }, { adminCidrs: ["203.0.113.7/32"] }],
  [{ adminCidrs: "203.0.113.7\n" }, { adminCidrs: ["203.0.113.7/32"] }],
  [{ adminCidrs: "203.0.113.7, 192.0.2.0/24," }, { adminCidrs: blocks }],
  [{ adminCidrs: "['203.0.113.7/32', 192.0.2.0/24]" }, { adminCidrs: blocks }],
  [{ clientCidrs: ["203.0.113.7 192.0.2.0/24"] }, { clientCidrs: blocks }],
  [{ clientCidrs: "", zones: "" }, {}],
  [{ operators: "", revokedClientKeys: "", tags: " ", memberAddresses: "" }, {}],
  [{ monitoring: "", backup: "", machines: "", existingNetwork: "" }, {}],
  [{ monitoring: { scrapeCidrs: null } }, { monitoring: {} }],
  [
    { accessControl: { users: null }, backup: { copyTo: null } },
    { accessControl: {}, backup: {} },
  ],
  [{ machines: { bootScript: null, policyArns: null } }, { machines: { bootScript: "" } }],
  [{ instanceType: "T3.Small" }, { instanceType: "t3.small" }],
  [{ endpointNames: "Etcd.Corp.Example" }, { endpointNames: ["etcd.corp.example"] }],
  [{ egress: "natperzone" }, { egress: "natPerZone" }],
  [{ etcdVersion: "v3.6.17" }, { etcdVersion: "3.6.17" }],
  [{ hostedZone: "/hostedzone/Z0123" }, { hostedZone: "Z0123" }],
  [
    { volumeIops: "4_000", size: " 5 " },
    { volumeIops: 4000, size: 5 },
  ],
  [{ clientCertificates: { app: "" } }, { clientCertificates: { app: {} } }],
  [{ clientCertificates: "app, web" }, { clientCertificates: { app: {}, web: {} } }],
  [{ bastion: { ...login, hostKey: `${login.hostKey} root@b\r\n` } }, { bastion: login }],
  [{ tags: { Team: " Data Platform " } }, { tags: { Team: " Data Platform " } }],
])("%j is taken for %j", (typed, clean) => {
  const { config, problems } = read(typed);
  expect(problems).toEqual([]);
  expect(config.args).toEqual({ ...read({}).config.args, ...clean });
});

test.each(["255.0.0.0", "255.255.255.240", "0.255.255.255"])("%s is no address", (netmask) => {
  expect(read({ clientCidrs: `10.0.0.0 ${netmask}` }).problems).toMatchObject([
    {
      path: "etcd-cluster:clientCidrs[1]",
      value: netmask,
      rule: "this is a netmask, and a block is written with a prefix length, like 10.0.0.0/8",
    },
  ]);
});

test.each(["size", "kmsKeyArn", "deletionProtection"])("an empty %s is not its default", (name) => {
  const { problems } = read({ [name]: "" });
  expect(problems).toMatchObject([{ path: `etcd-cluster:${name}`, value: "" }]);
});

describe("a boot script in the stack's file", () => {
  const warn = (yaml: string, bootScript: string): string[] =>
    listFoldedScriptWarnings(
      `config:\r\n  etcd-cluster:machines:\r\n    bootScript:${yaml.replaceAll("\n", "\r\n      ")}\r\n`,
      "etcd-cluster",
      bootScript,
    );

  test.each([
    ["\n#!/bin/sh\necho a\ntouch b", "echo a touch b"],
    ["\n#!/bin/bash\n. /etc/profile", ". /etc/profile"],
    [" echo a\ntouch b", "echo a touch b"],
    [" >\necho a\ntouch b", "echo a touch b"],
    [" >-\n#!/bin/sh\n\necho a\ntouch b", "#!/bin/sh\necho a touch b"],
    [" 'echo a\ntouch b'", "echo a touch b"],
  ])("%j gets a warning", (yaml, script) => {
    expect(warn(yaml, script)).toEqual([expect.stringMatching(/YAML has .* `bootScript: \|`/)]);
  });

  test.each([
    [" |\n#!/bin/sh\necho a\ntouch b", "#!/bin/sh\necho a\ntouch b"],
    [" >\necho a\n\ntouch b", "echo a\ntouch b"],
    [" touch b # a comment", "touch b"],
    [' "echo a\\ntouch b"', "echo a\ntouch b"],
    [" >\necho a\ntouch b", "a script from another file"],
  ])("%j, received as %j, gets none", (yaml, script) => {
    expect(warn(yaml, script)).toEqual([]);
  });
});

describe("values that Pulumi converts", () => {
  const stackFile = `\uFEFFconfig:\r
  etcd-cluster:tags: { Account: 012345670123, Code: 010, Since: 2026-12-26, Release: 1.10, Live: True, 007: x, Quoted: "8" }\r
  backup:\r
    keepDays: 010\r
`;

  test("are taken as they were typed", () => {
    const since = "2026-12-26 00:00:00 +0000 UTC";
    const tags = { Account: 1402433619, Code: 8, Since: since, Release: 1.1, Live: true, 7: "x" };
    const { config, problems } = read(
      { tags: { ...tags, Quoted: "8" }, backup: { keepDays: 8 } },
      stackFile,
    );
    expect(problems).toEqual([]);
    expect(config.args.backup).toEqual({ keepDays: 10 });
    expect(config.args.tags).toEqual({
      Account: "012345670123",
      Code: "010",
      Since: "2026-12-26",
      Release: "1.10",
      Live: "True",
      "007": "x",
      Quoted: "8",
    });
  });

  test("are taken as typed through an alias too", () => {
    const aliased = "config:\n  other:tags: &all { Code: 010 }\n  etcd-cluster:tags: *all\n";
    expect(read({ tags: { Code: 8 } }, aliased).config.args.tags).toEqual({ Code: "010" });
  });

  test("stay as they are if they come from elsewhere", () => {
    const { config } = read({ tags: { Code: 9 }, backup: { keepDays: 20 } }, stackFile);
    expect([config.args.tags, config.args.backup]).toEqual([{ Code: "9" }, { keepDays: 20 }]);
  });
});

test.each<[Values, string, string]>([
  [{ "etcd:size": 5 }, "and set etcd-cluster:size.", "rm etcd:size"],
  [
    { "etcd_cluster:instance-type": "x" },
    "and set etcd-cluster:instanceType.",
    "rm etcd_cluster:instance-type",
  ],
  [{ "aws:tags": {} }, "and set etcd-cluster:tags.", "rm aws:tags"],
  [{ "etcd:region": "x" }, "and set aws:region.", "rm etcd:region"],
  [{ region: "eu-west-1" }, "Remedy: set aws:region.", "rm etcd-cluster:region"],
  [{ "monitoring.enabled": "false" }, "set without --path", "rm etcd-cluster:monitoring.enabled"],
  [{ "adminCidrs[1]": "x" }, "set without --path", "rm 'etcd-cluster:adminCidrs[1]'"],
  [{ keepDays: 3 }, "you may mean backup.keepDays.", "rm etcd-cluster:keepDays"],
  [
    { backup: { keep_days: 3 } },
    "you may mean keepDays.",
    "rm --path etcd-cluster:backup.keep_days",
  ],
  [{ "it's $(x)": 1 }, "no such setting", "rm 'etcd-cluster:it'\\''s $(x)'"],
  [
    { adminCidrs: "203.0.113.7/24" },
    "is 203.0.113.0/24.",
    "set etcd-cluster:adminCidrs 203.0.113.0/24",
  ],
  [
    { adminCidrs: "192.0.2.1 203.0.113.7/24" },
    "not zero",
    "set etcd-cluster:adminCidrs 192.0.2.1,203.0.113.0/24",
  ],
  [
    { adminCidrs: ["203.0.113.7/24"] },
    "not zero",
    "set --path 'etcd-cluster:adminCidrs[0]' 203.0.113.0/24",
  ],
  [{ "etcd:version": "3.6.17" }, "begin with etcd-cluster:", "rm etcd:version"],
  [{ size: 4 }, "even size", "set etcd-cluster:size VALUE"],
])("%j is refused with its cause and a command", (values, cause, command) => {
  const text = message(values);
  expect(text).toContain("(1 problem)");
  expect(text).toContain(cause);
  expect(text.split("\n").at(-1)).toBe(`      pulumi config ${command}`);
});

test("a setting without a namespace is noticed in a project that was renamed", () => {
  expect(message({ "platform:size": 5 }, [], "platform")).toContain("set etcd-cluster:size");
  expect(read({ "platform:size": 5, "gcp:region": "x" }).problems).toEqual([]);
});

test("what is derived from an encrypted setting is not shown", () => {
  const values = { adminCidrs: "203.0.113.7/24,192.0.2.0/24,192.0.2.9", instanceType: "HUNTER2" };
  const text = message(values, ["etcd-cluster:adminCidrs", "etcd-cluster:instanceType"]);
  expect(text).toContain("(3 problems)");
  expect(text).not.toMatch(/203\.0|192\.0|hunter2/i);
});

test("the words of an encrypted setting stay in the messages about others", () => {
  const text = message({ tags: { Team: "etcd cluster team" }, size: 4 }, ["etcd-cluster:tags"]);
  expect(text).not.toContain("[secret]");
});

test("settings without an effect get a warning", () => {
  const monitoring = { enabled: false, email: "a@example.com" };
  expect(
    listUnusedSettingWarnings({ vpcCidr: "10.0.0.0/16", monitoring: { email: "a@example.com" } }),
  ).toEqual([]);
  expect(listUnusedSettingWarnings({ existingNetwork: {}, egress: "nat", monitoring })).toEqual([
    "egress has no effect with existingNetwork: leave it out",
    "monitoring.email has no effect while monitoring.enabled is false",
  ]);
});

describe("a message is short", () => {
  const many = (count: number, prefix: string): Values =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, "x"]));

  test.each<[string, Values, string]>([
    [
      "10,000 wrong tags",
      { tags: many(10_000, "aws:") },
      'tags is "10000 entries": it has at most 45',
    ],
    ["45 wrong tags", { tags: many(45, "aws:") }, "  - and 40 more."],
    ["10,000 unknown settings", many(10_000, "x"), "  - and 9980 more."],
    ["100,000 blocks", { adminCidrs: "10.0.0.1,".repeat(100_000) }, '"100000 entries"'],
    ["a name of a megabyte", { tags: many(1, "x".repeat(1e6)) }, "a name of over 250 characters"],
  ])("with %s", (_, values, part) => {
    const text = message(values);
    expect(text).toContain(part);
    expect(text.split("\n").length).toBeLessThanOrEqual(62);
    expect(text.length).toBeLessThan(25_000);
  });
});

test("no value of any setting makes the reader throw", () => {
  const name = fc.constantFrom(...Object.keys(settingsTable));
  const fields = Object.values(settingsTable).flatMap((row) =>
    "fields" in row ? Object.keys(row.fields) : [],
  );
  const value = fc.oneof(fc.jsonValue(), fc.dictionary(fc.constantFrom(...fields), fc.jsonValue()));
  fc.assert(
    fc.property(fc.dictionary(name, value), (values) => {
      expect(message(values)).toMatch(/^The etcd cluster cannot be built/);
    }),
    { seed: 38, numRuns: 500 },
  );
});
