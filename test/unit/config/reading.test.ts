/** Tests how a stack's settings are read, and how their problems are worded. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

import { formatProblems } from "../../../components/contract/util/problems.ts";
import { formatRedactedProblems, parseStackConfig } from "../../../config.ts";
import { accepts, base, noFiles, problemsOf, raw, refuses } from "./settings.ts";

refuses([
  [{ sise: 3 }, /no such setting/, /valid names: clusterName, size/, "sise", undefined],
  [{ deletionProtection: "maybe" }, /true or false/, /correct it/],
]);

accepts([{}, { "aws:profile": "x", "other:thing": "y" }]);

test("all problems come in one message, each once", () => {
  const problems = problemsOf({
    size: 4,
    etcdVersion: "3.8.0",
    adminCidrs: "everybody",
    sise: 1,
  });
  const message = formatProblems(problems);
  expect(message).toMatch(
    /^The etcd cluster cannot be built as configured \(4 problems\); nothing was changed\./,
  );
  for (const path of ["size", "etcdVersion", "adminCidrs", "sise"]) {
    expect(message.match(RegExp(`- etcd-cluster:${path}\\b`, "g"))).toHaveLength(1);
  }
  expect(message.match(/Remedy: /g)).toHaveLength(4);
});

test("what is under an unknown name is not shown, nor any part of what is encrypted", () => {
  const key = `-----BEGIN PRIVATE KEY-----\n${"hunter2\n".repeat(40)}`;
  const values = {
    ...base,
    password: key,
    accessControl: { users: { app: { password: "hunter2" } } },
    backup: { password: "hunter2" },
    clusterName: "etcd\nhunter2",
    adminCidrs: ["203.0.113.0/24", "203.0.113.9/32"],
    size: 4,
  };
  const settings = raw(values);
  const { problems } = parseStackConfig(settings, noFiles);
  const encrypted = ["clusterName", "adminCidrs", "size"].map((name) => `etcd-cluster:${name}`);
  const message = formatRedactedProblems(problems, settings, encrypted);
  expect(message).not.toMatch(/BEGIN|hunter2|203\.0\.113/);
  const beginnings = Array.from(message.matchAll(/^ {2}- (.*?): /gm), ([, words]) => words);
  expect(beginnings).toEqual([
    "etcd-cluster:password",
    "etcd-cluster:accessControl.users.app",
    "etcd-cluster:backup.password",
    'etcd-cluster:clusterName is "[secret]"',
    'etcd-cluster:size is "[secret]"',
    'etcd-cluster:adminCidrs[1] is "[secret]"',
    'etcd-cluster:domain is "[secret].internal"',
  ]);
});

test("a long value does not drown the message", () => {
  const [problem] = problemsOf({ clusterName: "x".repeat(5000), domain: "etcd.internal" });
  expect(problem && formatProblems([problem]).length).toBeLessThan(600);
});

test("a value of another type is taken for what it says", () => {
  const { config, problems } = parseStackConfig(
    raw({
      ...base,
      tags: { Account: 123456789012, Billed: true },
      accessControl: { enabled: "true", users: { app: [{ prefix: 42, access: "read" }] } },
      backup: { keepDays: "20" },
    }),
    noFiles,
  );
  expect(problems).toEqual([]);
  expect(config.args).toMatchObject({
    tags: { Account: "123456789012", Billed: "true" },
    accessControl: { enabled: true, users: { app: [{ prefix: "42", access: "read" }] } },
    backup: { keepDays: 20 },
  });
});

test.each(["dev", "prod"])("the stack file %s", (stack) => {
  const text = readFileSync(
    join(import.meta.dirname, "..", "..", "..", `Pulumi.${stack}.yaml`),
    "utf8",
  );
  const { config } = parse(text) as { config: Record<string, unknown> };
  expect(parseStackConfig(raw(config), noFiles).problems).toEqual([]);
});
