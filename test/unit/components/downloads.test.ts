/** Tests how archives are downloaded, checked and cached. */

import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

import {
  fetchAndVerifyArtifacts,
  getDownloadCachePath,
} from "../../../components/artifacts/downloads.ts";

const archive = Buffer.alloc(300_000, "an archive ");
const sha256 = createHash("sha256").update(archive).digest("hex");

/** How the publisher answers, by path. */
const answers: Readonly<Record<string, (response: ServerResponse) => void>> = {
  "/right": (response) => response.end(archive),
  "/gone": (response) => response.writeHead(404).end("<html>gone</html>"),
  "/broken": (response) => response.writeHead(500).end("<html>sorry</html>"),
  "/page": (response) =>
    response.writeHead(200, { "content-type": "text/html" }).end("<html>log in first</html>"),
  "/half": (response) => {
    response.writeHead(200, { "content-length": archive.length });
    response.write(archive.subarray(0, 1000), () => response.destroy());
  },
};

let asked: string[] = [];
let server: Server;
let base: string;
let cache: string;

beforeAll(async () => {
  server = createServer((request, response) => {
    const [path = ""] = (request.url ?? "").split("?");
    asked.push(path);
    if (path === "/later" && asked.length < 2) answers["/broken"]?.(response);
    else (answers[path] ?? answers["/right"])?.(response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => server.close());
beforeEach(() => {
  asked = [];
  cache = mkdtempSync(join(tmpdir(), "etcd-cluster-cache-"));
  process.env["XDG_CACHE_HOME"] = cache;
});
afterEach(() => {
  delete process.env["XDG_CACHE_HOME"];
  rmSync(cache, { recursive: true });
});

const of = (path: string) => fetchAndVerifyArtifacts({ etcd: { url: base + path, sha256 } });

test("a download is kept, and not requested again", async () => {
  expect(await of("/right")).toEqual([]);
  expect(readFileSync(getDownloadCachePath(sha256)).equals(archive)).toBe(true);
  expect(await of("/gone")).toEqual([]);
  expect(asked).toEqual(["/right"]);
});

test("one that was damaged since is fetched again", async () => {
  await of("/right");
  writeFileSync(getDownloadCachePath(sha256), "damaged");
  expect(await of("/right")).toEqual([]);
  expect(readFileSync(getDownloadCachePath(sha256)).equals(archive)).toBe(true);
});

test("a busy server is asked again", async () => {
  expect(await of("/later")).toEqual([]);
  expect(asked).toHaveLength(2);
});

test("a file with a wrong hash is refused: it is not kept, and no message shows the key in its URL", async () => {
  const refused = {
    gone: ["url", /cannot be fetched: the server answers 404/],
    broken: ["url", /cannot be fetched: the server answers 500/],
    half: ["url", /cannot be fetched: /],
    page: ["sha256", /\/page has the SHA-256 [0-9a-f]{64} \(25 bytes, text\/html\)/],
  } as const;
  const hashOf = (name: string) => createHash("sha256").update(name).digest("hex");
  const sources = Object.keys(refused).map((name) => {
    const url = `${base}/${name}?token=hunter2`;
    return [name, { url, sha256: hashOf(name) }] as const;
  });
  const problems = await fetchAndVerifyArtifacts(Object.fromEntries(sources));
  expect(problems).toEqual(
    Object.entries(refused).map(([name, [field, rule]]) => ({
      path: `artifacts.${name}.${field}`,
      value: expect.any(String) as string,
      rule: expect.stringMatching(rule) as string,
      remedy: expect.stringContaining(`artifacts.${name}`) as string,
    })),
  );
  expect(problems[0]?.remedy).toMatch(/NODE_USE_ENV_PROXY=1, which needs Node 22\.21 /);
  expect(asked.filter((path) => path === "/gone")).toHaveLength(1);
  expect(JSON.stringify(problems)).not.toContain("hunter2");
  for (const name of Object.keys(refused))
    expect(existsSync(getDownloadCachePath(hashOf(name)))).toBe(false);
});

test("a local file with another hash than was given", async () => {
  const path = join(cache, "etcd.tar.gz");
  writeFileSync(path, archive);
  expect(await fetchAndVerifyArtifacts({ etcd: { path, sha256 } })).toEqual([]);
  writeFileSync(path, "another version");
  expect(await fetchAndVerifyArtifacts({ etcd: { path, sha256 } })).toEqual([
    expect.objectContaining({ path: "artifacts.etcd.sha256", value: sha256 }),
  ]);
});
