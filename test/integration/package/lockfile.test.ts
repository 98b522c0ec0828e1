/** Tests that the build takes only the packages of package-lock.json. */

import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-lockfile-"));
const checkout = join(scratch, "checkout");
const modules = join(checkout, "node_modules");
const lockfile = join(checkout, "package-lock.json");
const lock = JSON.parse(readFileSync(join(repositoryRoot, "package-lock.json"), "utf8")) as {
  packages: Record<string, { version: string } | undefined>;
};

before(() => {
  for (const name of ["components", "scripts", "lab", "package.json", "tsconfig.json"]) {
    const filter = (path: string): boolean => basename(path) !== "dist";
    cpSync(join(repositoryRoot, name), join(checkout, name), { recursive: true, filter });
  }
  symlinkSync(join(repositoryRoot, "node_modules"), modules);
});
after(() => {
  rmSync(scratch, { recursive: true });
});

/** Writes the checkout's lockfile with other versions; undefined removes a package. */
function writeLockfile(versions: Readonly<Record<string, string | undefined>>): void {
  const packages = { ...lock.packages };
  for (const [name, version] of Object.entries(versions))
    packages[`node_modules/${name}`] = version === undefined ? undefined : { version };
  writeFileSync(lockfile, JSON.stringify({ packages }));
}

const formatDifference = (name: string): string =>
  `node_modules/${name} is ${lock.packages[`node_modules/${name}`]?.version ?? ""}, not 0.0.1`;

async function assertRefused(script: string, differences: string): Promise<void> {
  const run = execa({ cwd: checkout, reject: false });
  const { exitCode, stderr } = await run`${process.execPath} scripts/build/${script}.mjs`;
  assert.deepEqual(
    [exitCode, stderr.replace(/^[\w-]+: /, "")],
    [
      1,
      `not built, because the installed packages differ from package-lock.json: ${differences}. ` +
        "Install the tarball instead: in a clone of the repository, run " +
        "`npm ci && npm run build && npm pack ./components`, and add the .tgz file to your project. " +
        "In a checkout, run `npm ci --include=dev`.",
    ],
  );
  assert.equal(existsSync(join(checkout, "components/dist")), false);
}

test("another folder builds the same agent, whatever the packages that it does not bundle", async () => {
  writeLockfile({ eslint: "0.0.1" });
  const buildAgent = async (cwd: string): Promise<Buffer> => {
    const output = join(scratch, `${basename(cwd)}.tar.gz`);
    await execa({ cwd })`${process.execPath} scripts/build/agent.mjs ${output}`;
    return readFileSync(output);
  };
  assert.ok((await buildAgent(checkout)).equals(await buildAgent(repositoryRoot)));
});

test("the agent is refused with another version of a dependency's dependency, or an unlisted one", async () => {
  writeLockfile({ protobufjs: "0.0.1", zod: undefined });
  const unlisted = "node_modules/zod is not in the lockfile";
  await assertRefused("agent", `${formatDifference("protobufjs")}; ${unlisted}`);
});

test("the command is refused too, and a long list is cut", async () => {
  const names = ["commander", "etcd3", "execa", "protobufjs", "zod"];
  writeLockfile(Object.fromEntries(names.map((name) => [name, "0.0.1"])));
  await assertRefused("cli", `${names.slice(0, 3).map(formatDifference).join("; ")}; and 2 more`);
});

test("another bundler or compiler is refused", async () => {
  writeLockfile({ esbuild: "0.0.1" });
  await assertRefused("agent", formatDifference("esbuild"));
  writeLockfile({ "tar-stream": "0.0.1" });
  await assertRefused("agent", formatDifference("tar-stream"));
  writeLockfile({ typescript: "0.0.1", "@swc/core": "0.0.1" });
  await assertRefused("package", ["typescript", "@swc/core"].map(formatDifference).join("; "));
});

test("a missing lockfile, a missing bundler and pnpm's links are refused", async () => {
  rmSync(lockfile, { force: true });
  await assertRefused("agent", `${lockfile} is missing`);
  writeLockfile({});
  rmSync(modules);
  await assertRefused("agent", "node_modules/esbuild is not installed");
  mkdirSync(modules);
  symlinkSync(join(repositoryRoot, "node_modules/esbuild"), join(modules, "esbuild"));
  await assertRefused("agent", "node_modules/esbuild is a link");
});
