/** Tests that older versions of npm leave the checkout's own Node at node_modules/.bin/node. */

import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { ensureNpmInstalled, oldNpmVersions } from "../../../lab/toolchain/oldNpm.ts";
import { logToStderr } from "../../../lab/toolchain/progress.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-node-link-"));
after(() => {
  rmSync(scratch, { recursive: true });
});

const readJson = (path: string) =>
  JSON.parse(readFileSync(join(repositoryRoot, path), "utf8")) as Record<
    string,
    Record<string, object>
  >;

function writeManifest(folder: string, manifest: object): void {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
}

/** Packs a stand-in with the lockfile's platform and links, whose `node` prints the package's name. */
async function packStandIn(name: string): Promise<string> {
  const folder = join(scratch, name);
  const locked = readJson("package-lock.json")["packages"]?.[`node_modules/${name}`];
  writeManifest(folder, { name, version: "1.0.0", ...locked });
  mkdirSync(join(folder, "bin"), { recursive: true });
  writeFileSync(join(folder, "bin/node"), `#!/bin/sh\necho ${name}\n`, { mode: 0o755 });
  await execa({ cwd: scratch })`tar -czf ${name}.tgz ${name}`;
  return `file:${folder}.tgz`;
}

async function createCheckout(folder: string): Promise<void> {
  const names = Object.keys(readJson("tools/node/package.json")["optionalDependencies"] ?? {});
  const optionalDependencies: Record<string, string> = {};
  for (const name of names) optionalDependencies[name] = await packStandIn(name);
  writeManifest(join(folder, "tools/node"), { name: "tools-node", optionalDependencies });
  const scripts = { ...readJson("package.json")["scripts"], prepare: undefined };
  writeManifest(folder, { workspaces: ["tools/node"], scripts });
  const script = "scripts/build/linkNode.mjs";
  cpSync(join(repositoryRoot, script), join(folder, script));
}

for (const version of oldNpmVersions) {
  test(`npm ${version} links this platform's Node after every kind of installation`, async () => {
    const npm = await ensureNpmInstalled(version, logToStderr);
    const cwd = join(scratch, `checkout-${version}`);
    await createCheckout(cwd);
    const run = execa({ cwd, extendEnv: false, env: { PATH: process.env["PATH"], HOME: scratch } });
    for (const command of [["install"], ["ci"], ["install", await packStandIn("another")]]) {
      await run`${process.execPath} ${npm} ${command} --offline --no-audit --no-update-notifier`;
      const { stdout } = await run`node_modules/.bin/node`;
      assert.equal(stdout, `node-linux-${process.arch}`, command.join(" "));
    }
  });
}
