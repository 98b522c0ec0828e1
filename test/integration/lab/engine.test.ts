/**
 * Tests how the lab finds, downloads or builds Pulumi, with a fake download server and a fake
 * compiler.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { execa } from "execa";

const scratch = mkdtempSync(join(tmpdir(), "etcd-engine-"));
// Before the modules read it.
process.env["XDG_CACHE_HOME"] = join(scratch, "cache");
const { ensurePulumiCli } = await import("../../../lab/toolchain/engine.ts");
const { resolveOfficialAwsProvider, officialProviderVariables } =
  await import("../../../lab/cli/officialProvider.ts");
const { getProviderBinaryPath } = await import("../../../lab/toolchain/officialReleases.ts");

/** A program in the folders of this test. */
function script(path: string, text: string): void {
  writeFileSync(path, `#!/bin/sh\n${text}\n`);
  chmodSync(path, 0o755);
}

let archive = Buffer.alloc(0);
const server = createServer(({ url }, response) => {
  if (url === "/silent") return;
  if (url === "/pulumi.tar.gz") response.end(archive);
  else response.writeHead(403).end("not from here");
});
const at = (path: string): string =>
  `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;

before(async () => {
  const [release, bin] = [join(scratch, "pulumi"), join(scratch, "bin")];
  for (const folder of [release, bin]) mkdirSync(folder);
  script(
    join(release, "pulumi"),
    // As the real one: plugin install resource <name> <version>.
    'folder="$PULUMI_HOME/plugins/resource-$4-v$5"; case "$4-$5" in tls-* | aws-0) exit 1 ;; esac; { mkdir -p "$folder"; : >"$folder/pulumi-resource-$4"; }',
  );
  script(join(release, "pulumi-language-nodejs"), "echo host");
  script(
    join(bin, "go"),
    `[ "$1" = build ] || exec echo '${release}'
    while [ "$1" != -o ]; do shift; done; echo compiled >"$2"; chmod +x "$2"`,
  );
  const packed = await execa("tar", ["-cz", "-C", scratch, "pulumi"], { encoding: "buffer" });
  archive = Buffer.from(packed.stdout);
  process.env["PATH"] = `${bin}:/usr/bin:/bin`;
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});
after(() => {
  server.closeAllConnections();
  server.close();
  rmSync(scratch, { recursive: true });
});

const published = (): string => createHash("sha256").update(archive).digest("hex");

void test("the official release is fetched, and the official providers that can be had", async () => {
  const output: string[] = [];
  const release = { url: at("/pulumi.tar.gz"), sha256: published() };
  const engine = await ensurePulumiCli((line) => output.push(line), release);
  assert.match(readFileSync(join(engine, "pulumi"), "utf8"), /plugins/);
  assert.ok(existsSync(join(engine, "pulumi-language-nodejs")));
  assert.match(output.join("\n"), /fetched the official provider command \d/);
  assert.match(
    output.join("\n"),
    /the official provider tls cannot be fetched, the lab has its own/,
  );
  assert.ok(!existsSync(getProviderBinaryPath(engine, "tls", "5.6.1")));
});

const refusals: readonly [string, string, string, RegExp][] = [
  ["has another hash", "/pulumi.tar.gz", "0".repeat(64), /has the SHA-256 [0-9a-f]{64}, not 0{64}/],
  ["is refused", "/elsewhere", "1".repeat(64), /the server answers 403/],
  ["does not come", "/silent", "2".repeat(64), /no answer within 8 s/],
];
for (const [what, path, sha256, reason] of refusals) {
  void test(`compiled after one attempt where the release ${what}`, async (t) => {
    const output: string[] = [];
    const fetches = t.mock.method(globalThis, "fetch");
    const engine = await ensurePulumiCli((line) => output.push(line), { url: at(path), sha256 });
    assert.equal(fetches.mock.callCount(), 1);
    assert.equal(readFileSync(join(engine, "pulumi"), "utf8"), "compiled\n");
    assert.match(output.join("\n"), reason);
  });
}

void test("the official aws provider is used when asked for, until the lab's own is asked for", async () => {
  const release = { url: at("/pulumi.tar.gz"), sha256: published() };
  const engine = await ensurePulumiCli(() => undefined, release);
  const launcher = join(scratch, "launcher");
  const chosen = (request: string, version = "7"): Promise<string | undefined> =>
    resolveOfficialAwsProvider(request, launcher, engine, version, () => undefined);
  assert.equal(await chosen(""), undefined);
  const official = await chosen("official");
  assert.ok(official !== undefined && existsSync(official), official);
  writeFileSync(launcher, `exec env ${officialProviderVariables} ${official}`);
  assert.equal(await chosen(""), official);
  assert.equal(await chosen("lab"), undefined);
  await assert.rejects(chosen("real"), /^Error: PROVIDER=real: choose official, or lab/);
  await assert.rejects(chosen("official", "0"), ({ cause }: Error) =>
    /needs the internet/.test(String(cause)),
  );
});
