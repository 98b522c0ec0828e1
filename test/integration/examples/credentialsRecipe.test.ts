/** Runs the client's script of docs/renewals.md, with a stand-in for the AWS CLI. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";

import { readBlock } from "../../support/renewals.ts";

let folder: string;
const names = ["ca.crt", "client.crt", "client.key", "endpoints"];

const renderConnection = (n: number, changes: object = {}): string =>
  JSON.stringify({
    caCertificate: `ca\n${n}`,
    certificate: `crt${n}`,
    key: `key${n}`,
    endpoints: ["a", `b${n}`],
    ...changes,
  });
const renderFiles = (n: number): string => `ca\n${n}\ncrt${n}\nkey${n}\na,b${n}\n`;
const readFiles = (): string =>
  names.map((name) => readFileSync(join(folder, "files/current", name), "utf8")).join("");

/** `reloadedWith` is the content of the files at each reload. */
function runRecipe(
  value: string,
  { readCode = 0, reloadCode = 0, name = "/app/etcd" } = {},
): { failed: boolean; reloadedWith: string } {
  const reload = ["sh", "-c", `cd current && cat ${names.join(" ")}; exit ${reloadCode}`];
  const { status, stdout, stderr } = spawnSync(
    join(folder, "recipe"),
    [name, join(folder, "files"), ...reload],
    {
      encoding: "utf8",
      env: { PATH: `${folder}:${process.env["PATH"] ?? ""}`, VALUE: value, CODE: `${readCode}` },
    },
  );
  assert.doesNotMatch(stderr, /key\d/);
  return { failed: status !== 0, reloadedWith: stdout };
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "etcd-credentials-"));
  mkdirSync(join(folder, "files"));
  writeFileSync(join(folder, "recipe"), readBlock("#!/bin/bash"), { mode: 0o755 });
  writeFileSync(join(folder, "aws"), '#!/bin/sh\nprintenv VALUE\nexit "$CODE"\n', { mode: 0o755 });
  assert.deepEqual(runRecipe(renderConnection(1)), { failed: false, reloadedWith: renderFiles(1) });
});
afterEach(() => {
  rmSync(folder, { recursive: true });
});

void test("an unchanged parameter reloads nothing", () => {
  assert.deepEqual(runRecipe(renderConnection(1)), { failed: false, reloadedWith: "" });
});

void test("a change replaces all files, reloads once, and leaves only the new key, closed to others", () => {
  assert.deepEqual(runRecipe(renderConnection(2)), { failed: false, reloadedWith: renderFiles(2) });
  assert.equal(readdirSync(join(folder, "files")).length, 2);
  assert.equal(statSync(join(folder, "files/current/client.key")).mode & 0o777, 0o640);
});

void test("a gateway client gets its login too", () => {
  runRecipe(renderConnection(2, { username: "u", password: "p" }), { name: "/app/etcd.gateway" });
  const read = (name: string) => readFileSync(join(folder, "files/current", name), "utf8");
  assert.deepEqual(["username", "password"].map(read), ["u\n", "p\n"]);
});

for (const [what, value, readCode] of [
  ["a failed read", renderConnection(2), 255],
  ["an empty answer", "", 0],
  ["a truncated answer", renderConnection(2).slice(0, -5), 0],
  ["a missing key", renderConnection(2, { key: undefined }), 0],
  ["an empty certificate", renderConnection(2, { certificate: "" }), 0],
] as const) {
  void test(`${what} keeps all files`, () => {
    assert.deepEqual(runRecipe(value, { readCode }), { failed: true, reloadedWith: "" });
    assert.equal(readFiles(), renderFiles(1));
    assert.deepEqual(runRecipe(renderConnection(1)), { failed: false, reloadedWith: "" });
  });
}

void test("a failed reload is repeated until it succeeds", () => {
  assert.deepEqual(
    [1, 0, 0].map((reloadCode) => runRecipe(renderConnection(2), { reloadCode })),
    [
      { failed: true, reloadedWith: renderFiles(2) },
      { failed: false, reloadedWith: renderFiles(2) },
      { failed: false, reloadedWith: "" },
    ],
  );
});
