/** Tests scripts/build/releases.mjs against a fake download server. */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { scaleDeadline } from "../../support/deadline.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-releases-"));
const table = join(folder, "releases.ts");
const sum = (digit: string): string => digit.repeat(64);

const lists: Readonly<Record<string, string>> = {
  "/etcd-io/etcd/releases/download/v3.6.99/SHA256SUMS": `${sum("1")}  etcd-v3.6.99-linux-amd64.tar.gz
${sum("2")}  etcd-v3.6.99-linux-arm64.tar.gz
${sum("3")}  etcd-v3.6.99-darwin-arm64.zip
`,
  "/dist/v24.99.0/SHASUMS256.txt": `${sum("4")}  node-v24.99.0-linux-x64.tar.gz
${sum("5")}  node-v24.99.0-linux-arm64.tar.gz
`,
  "/dist/v24.98.0/SHASUMS256.txt": `${sum("6")}  node-v24.98.0-linux-x64.tar.gz\n`,
};
const server = createServer(({ url = "" }, response) => {
  response.writeHead(url in lists ? 200 : 404).end(lists[url] ?? "<html>gone</html>");
});

const put = async (...args: readonly string[]) => {
  const { port } = server.address() as AddressInfo;
  return execa(
    process.execPath,
    [
      join(repositoryRoot, "scripts/build/releases.mjs"),
      ...args,
      "--from",
      `http://127.0.0.1:${port}`,
      "--table",
      table,
    ],
    { reject: false, timeout: scaleDeadline(120_000) },
  );
};

before(async () => {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});
after(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

void test("a release is added to the table, and a doubtful one is removed", async () => {
  const has = `export const publishedArchiveHashes = {
  // One place only.
  "etcd-v3.6.99-linux-amd64.tar.gz":
    "${sum("1")}",
  "node-v24.1.0-linux-x64.tar.gz":
    "${sum("9")}",
};
`;
  writeFileSync(table, has);
  const etcd = await put("etcd", "3.6.99");
  const node = await put("node", "24.99.0");
  assert.deepEqual([etcd.stderr, node.stderr], ["", ""]);
  const wanted = `export const publishedArchiveHashes = {
  "etcd-v3.6.99-linux-arm64.tar.gz":
    "${sum("2")}",
  "etcd-v3.6.99-linux-amd64.tar.gz":
    "${sum("1")}",
  "node-v24.99.0-linux-x64.tar.gz":
    "${sum("4")}",
  "node-v24.99.0-linux-arm64.tar.gz":
    "${sum("5")}",
  "node-v24.1.0-linux-x64.tar.gz":
    "${sum("9")}",
};
`;
  assert.equal(readFileSync(table, "utf8"), wanted);
  await put("etcd", "3.6.99");
  assert.equal(readFileSync(table, "utf8"), wanted, "once more, and nothing changes");
});

void test("a wrong hash is refused, and the table stays unchanged", async () => {
  const has = `  "etcd-v3.6.99-linux-amd64.tar.gz":\n    "${sum("7")}",\n`;
  writeFileSync(table, has);
  for (const [args, words] of [
    [["etcd", "3.6.99"], /one is wrong/],
    [["node", "24.98.0"], /has no node-v24\.98\.0-linux-arm64/],
    [["etcd", "3.6.98"], /answers 404/],
    [["etcd", "newest"], /which one\?/],
    [["pulumi", "3.1.0"], /which one\?/],
  ] as const) {
    const { exitCode, stderr } = await put(...args);
    assert.equal(exitCode, 1);
    assert.match(stderr, words);
  }
  assert.equal(readFileSync(table, "utf8"), has);
});
