/** Tests a package that was packed or installed without its build script. */

import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { build } from "esbuild";
import { execa } from "execa";
import * as api from "../../../components/index.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { unpack } from "../../e2e/projects/harness/packed.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-not-built-"));
const installed = join(scratch, "node_modules/etcd-cluster");
const runNode = (...args: string[]) =>
  execa(process.execPath, args, { cwd: scratch, reject: false });

const formatMessage = (file: string): string =>
  `etcd-cluster is not built: ${installed}/dist/${file} is missing, because the build script did not run or failed.
Install the tarball instead: in a clone of the repository, run \`npm ci && npm run build && npm pack ./components\`, and add the .tgz file to your project.
In a checkout, run \`npm run build\`.`;

before(async () => {
  cpSync(join(repositoryRoot, "components"), join(scratch, "components"), {
    recursive: true,
    filter: (path) => basename(path) !== "dist",
  });
  const { stdout } = await execa({ cwd: scratch })`npm pack --silent --ignore-scripts ./components`;
  await unpack(join(scratch, stdout), installed);
});
after(() => {
  rmSync(scratch, { recursive: true });
});

test("the command says what to do, and nothing else", async () => {
  const { exitCode, stdout, stderr } = await runNode(`${installed}/bin/etcd-cluster.mjs`, "status");
  assert.deepEqual([exitCode, stdout, stderr], [1, "", formatMessage("cli/lib/main.js")]);
});

test("so do require, Pulumi's plugin, and a named import of every export", async () => {
  for (const args of [
    ["-e", 'require("etcd-cluster")'],
    [installed],
    ["--input-type=module", "-e", `import { ${Object.keys(api).join()} } from "etcd-cluster"`],
  ]) {
    const { exitCode, stderr } = await runNode(...args);
    assert.equal(exitCode, 1);
    assert.ok(stderr.includes(`\nError: ${formatMessage("index.js")}\n`), stderr);
  }
});

test("TypeScript's error names a file that says it", async () => {
  writeFileSync(join(scratch, "index.ts"), 'export { EtcdCluster } from "etcd-cluster";');
  const tsc = join(repositoryRoot, "test/e2e/projects/node_modules/typescript/lib/tsc.js");
  for (const [module, resolution] of [
    ["nodenext", "nodenext"],
    ["es2022", "bundler"],
    ["commonjs", "node10"],
  ] as const) {
    const options = ["--module", module, "--moduleResolution", resolution, "--lib", "es5"];
    const { exitCode, stdout } = await runNode(tsc, "--noEmit", "--strict", ...options, "index.ts");
    assert.equal(exitCode, 2);
    assert.ok(stdout.includes(`'${installed}/package-is-not-built.d.ts'`), stdout);
  }
});

test("a built package is not taken for one that is not, once a user has bundled it", async () => {
  const built = join(scratch, "built");
  cpSync(installed, built, { recursive: true });
  mkdirSync(join(built, "dist"), { recursive: true });
  writeFileSync(join(built, "dist/package.json"), '{ "type": "commonjs" }');
  writeFileSync(join(built, "dist/index.js"), 'console.log("loaded");');
  const outfile = join(scratch, "bundle.cjs");
  await build({ entryPoints: [join(built, "entry.cjs")], outfile, bundle: true, platform: "node" });
  const { exitCode, stdout, stderr } = await runNode(outfile);
  assert.deepEqual([exitCode, stdout, stderr], [0, "loaded", ""]);
});

test("a program that has bundled the components is told to leave them out", async () => {
  const outfile = join(scratch, "bundled/program.mjs");
  const contents = 'import { locateAgentBundle } from "./machineFiles.ts"; locateAgentBundle();';
  const stdin = { contents, resolveDir: join(repositoryRoot, "components/artifacts") };
  await build({ stdin, outfile, bundle: true, platform: "node", format: "esm" });
  const { exitCode, stderr } = await runNode(outfile);
  assert.equal(exitCode, 1);
  assert.match(stderr, /^Error: .*agent.tar.gz is missing\. .* --external:etcd-cluster\./m);
});
