/**
 * Tests what git makes of the project: a clone on Windows, and the files that the pages' commands
 * leave in it.
 */

import assert from "node:assert/strict";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { hasStaleAgent } from "../../../scripts/program/agentSources.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const scratch = mkdtempSync(join(tmpdir(), "etcd-checkout-"));
const [origin, clone] = [join(scratch, "origin"), join(scratch, "clone")];
let files: string[];

/** git without the user's own settings and lists of ignored files. */
async function git(cwd: string, ...args: string[]): Promise<string[]> {
  const settings = ["user.name=test", "user.email=test@example.com", "core.excludesFile=/dev/null"];
  const { stdout } = await execa("git", [...settings.flatMap((each) => ["-c", each]), ...args], {
    cwd,
    env: { GIT_CONFIG_GLOBAL: "/dev/null", GIT_CONFIG_NOSYSTEM: "1" },
  });
  return stdout.split("\n").filter((line) => line !== "");
}

before(async () => {
  // The working tree, so that changes count before they are committed.
  const listed = await git(repositoryRoot, "ls-files", "-co", "--exclude-standard");
  files = listed.filter((path) => existsSync(join(repositoryRoot, path)));
  for (const path of files) cpSync(join(repositoryRoot, path), join(origin, path));
  await git(origin, "init", "--quiet");
  await git(origin, "add", "--all");
  await git(origin, "commit", "--quiet", "--message=all");
  const windows = ["--config=core.autocrlf=true", "--config=core.symlinks=false"];
  await git(scratch, "clone", "--quiet", ...windows, origin, clone);
});
after(() => {
  rmSync(scratch, { recursive: true });
});

test("a clone with Windows' settings has the same bytes in every file, and no links", async () => {
  const differs = (path: string): boolean =>
    !readFileSync(join(clone, path)).equals(readFileSync(join(repositoryRoot, path)));
  assert.deepEqual(files.filter(differs), []);
  const links = (await git(clone, "ls-files", "--stage")).filter((line) => line.startsWith("120"));
  assert.deepEqual(links, []);
});

test("Windows can create every file", () => {
  const forbidden = /[<>:"\\|?*]|[. ](\/|$)|(^|\/)(con|prn|aux|nul|com\d|lpt\d)([./]|$)/i;
  assert.deepEqual(
    files.filter((path) => forbidden.test(path)),
    [],
  );
  assert.equal(new Set(files.map((path) => path.toLowerCase())).size, files.length);
});

test("git ignores every key and snapshot that a page's command writes, also in an example's copy", async () => {
  const writing =
    /(?:--show-secrets[^>\n`]*> ?|snapshot save |migrate in (?!https))(?!FILE)([\w./-]+)/g;
  const written = files
    .filter((path) => path.endsWith(".md"))
    .flatMap((page) =>
      [...readFileSync(join(origin, page), "utf8").matchAll(writing)].map(([, file = ""]) => ({
        folder: page.startsWith("examples/") ? dirname(page) : ".",
        file,
      })),
    );
  assert.ok(written.some(({ folder, file }) => folder === "." && file === "client.key"));
  const visible: string[] = [];
  for (const { folder, file } of written) {
    // Users copy an example into a repository of their own.
    await git(join(origin, folder), "init", "--quiet");
    await git(join(origin, folder), "check-ignore", file).catch(() =>
      visible.push(join(folder, file)),
    );
  }
  assert.deepEqual(visible, []);
});

test("a checkout that has CRLF nevertheless builds the same agent", beforeRelease, async () => {
  symlinkSync(join(repositoryRoot, "node_modules"), join(clone, "node_modules"));
  const build = async (lineEnd: string): Promise<Buffer> => {
    for (const path of files.filter((each) => /^(scripts|components)\//.test(each))) {
      const text = readFileSync(join(repositoryRoot, path), "utf8");
      writeFileSync(join(clone, path), text.replaceAll("\n", lineEnd));
    }
    const output = join(scratch, "agent.tar.gz");
    await execa(process.execPath, ["scripts/build/agent.mjs", output], { cwd: clone });
    return readFileSync(output);
  };
  assert.ok((await build("\r\n")).equals(await build("\n")), "the archives differ");
});

test("an agent of other sources is noticed, and without its bundler the build says what to do", async () => {
  const build = () =>
    execa(process.execPath, ["scripts/build/agent.mjs"], { cwd: origin, reject: false });
  const refused = await build();
  assert.deepEqual(
    [refused.exitCode, /run `npm ci --include=dev`/.test(refused.stderr)],
    [1, true],
  );
  symlinkSync(join(repositoryRoot, "node_modules"), join(origin, "node_modules"));
  const seen = [hasStaleAgent(origin)];
  await build();
  seen.push(hasStaleAgent(origin));
  appendFileSync(join(origin, "scripts/agent/main.ts"), "// Pulled.\n");
  assert.deepEqual([...seen, hasStaleAgent(origin)], [true, false, true]);
});

test(
  "npm installs what builds the agent even with NODE_ENV=production",
  beforeRelease,
  async () => {
    const plan = ["ci", "--dry-run", "--ignore-scripts", "--offline", "--json"];
    const env = { NODE_ENV: "production" };
    rmSync(join(origin, "node_modules"), { force: true });
    assert.match((await execa("npm", plan, { cwd: origin, env })).stdout, /"name": "esbuild"/);
  },
);
