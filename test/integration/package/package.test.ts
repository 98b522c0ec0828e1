/** Tests the contents of the npm package. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { computeCacheKey, getCacheEntryPath } from "../../../lab/toolchain/cacheEntry.ts";
import { pack, unpack } from "../../e2e/projects/harness/packed.ts";
import { shown, template } from "../../e2e/projects/harness/project.ts";
import { listLinkedFiles, readPage } from "../../support/markdown.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { listDeadLinks, listGitInstallFiles, listReachablePages } from "./contents.ts";
import { listLicensedPackages, listPackagesInCode } from "./contents.ts";

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");
const modules = join(repository, "node_modules");
const golden = join(repository, "test/integration/package/golden/package.txt");
const scratch = mkdtempSync(join(tmpdir(), "etcd-package-"));
const own = join(scratch, "node_modules", "etcd-cluster");

/**
 * A project that uses the package, as strict as TypeScript gets; its peers are those of this
 * checkout.
 */
const consumer = `import * as etcd from "etcd-cluster";
import { Egress, EtcdCluster, type EtcdClusterArgs } from "etcd-cluster";

const args: EtcdClusterArgs = {
  region: "eu-central-1",
  adminCidrs: ["192.0.2.1/32"],
  size: undefined,
  egress: Egress.natPerZone,
};
const cluster = new EtcdCluster("consumer", args);
export const { clientEndpoints, health } = cluster;
export const certificate = cluster.issueClientCertificate("app").certificatePem;

export const buildGroup = (of: etcd.EtcdNodeGroupArgs) => new etcd.EtcdNodeGroup("group", of);

export const wired: etcd.EtcdClusterArgs = {
  adminCidrs: cluster.clientEndpoints,
  clientCidrs: [cluster.vpcId],
  hostedZone: cluster.vpcId,
};
`;

/**
 * The strictest settings of a consumer; libraries are checked as well, because this package is one.
 */
const settings = {
  module: "nodenext",
  moduleResolution: "nodenext",
  target: "es2023",
  types: ["node"],
  typeRoots: [join(modules, "@types")],
  strict: true,
  noUncheckedIndexedAccess: true,
  exactOptionalPropertyTypes: true,
  skipLibCheck: false,
  noEmit: true,
};

/** Such projects, by the name of their folder: until March 2026, and since. */
const projects = {
  commonjs: { ...template, module: "commonjs", moduleResolution: "node" },
  nodenext: template,
};

/** The TypeScript that they bring. */
const typescript5 = join(repository, "test/e2e/projects/node_modules/typescript");

/**
 * Starts a project's program as Pulumi does where the project brings no ts-node: with the one
 * inside of @pulumi/pulumi. In the engine's place are the unit tests' mocks.
 */
const start = `
  const { answers, outputs } = require(${JSON.stringify(join(repository, "test/support/awsMocks.ts"))});
  const { runtime } = require("@pulumi/pulumi");
  require("@pulumi/pulumi/vendor/ts-node@7.0.1").register({
    compiler: ${JSON.stringify(typescript5)},
    project: "tsconfig.json",
  });
  const newResource = ({ type, name, inputs, custom }) => {
    const { id = name, ...made } = custom ? outputs[type](name, inputs) : {};
    return { id, state: { ...inputs, ...made } };
  };
  const call = ({ token, inputs }) => answers[token](inputs);
  runtime.setMocks({ newResource, call }).then(() => {
    require("./index.ts").clientEndpoints.apply((urls) => console.log(urls.join(" ")));
  });`;

/** The SDK takes a stack trace for every promise, and ts-node translates each. */
const shortTraces = "--stack-trace-limit=1";

function node(...args: readonly string[]): { status: number | null; said: string } {
  return nodeIn(scratch, ...args);
}

function nodeIn(cwd: string, ...args: readonly string[]): { status: number | null; said: string } {
  const env = { ...process.env, PULUMI_CONFIG: '{"aws:region":"eu-central-1"}' };
  const outcome = spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" });
  return { status: outcome.status, said: outcome.stdout + outcome.stderr };
}

/** Type-checks a project, unless it has passed with the same files, declarations and packages. */
function assertCompiles(project: string, typescript: string): void {
  const listFiles = (cwd: string, pattern: string) =>
    globSync(pattern, { cwd })
      .sort()
      .flatMap((name) => [name, { file: join(cwd, name) }]);
  const key = computeCacheKey([
    { file: import.meta.filename },
    { file: join(repository, "package-lock.json") },
    { file: join(typescript, "package.json") },
    ...listFiles(project, "*.{ts,json}"),
    ...listFiles(own, "**/*.{ts,cts,mts,json}"),
  ]);
  const passed = getCacheEntryPath("compiles", key);
  if (existsSync(passed)) return;
  const outcome = nodeIn(project, join(typescript, "lib/tsc.js"), "--noEmit");
  assert.deepEqual(outcome, { status: 0, said: "" });
  mkdirSync(passed, { recursive: true });
}

/** Runs a project's unit test with an empty environment, so that the test has to set the region. */
function assertUnitTestPasses(cwd: string): void {
  // `assertCompiles` has checked the types.
  const emit = nodeIn(cwd, join(typescript5, "lib/tsc.js"), "--noCheck", "--noResolve");
  assert.deepEqual(emit, { status: 0, said: "" });
  const args = [shortTraces, "--test-reporter=tap", "bin/index.test.js"];
  const outcome = spawnSync(process.execPath, args, { cwd, env: {}, encoding: "utf8" });
  assert.equal(outcome.status, 0, outcome.stdout + outcome.stderr);
  assert.match(outcome.stdout, /^# pass 1$/m);
}

/** The pages that a user of the package needs, by their paths in the checkout. */
const userPages = globSync(["docs/**/*.md", "examples/{,*/}README.md", "SECURITY.md"], {
  cwd: repository,
});

const locatePacked = (page: string): string =>
  join(page.startsWith("docs/") ? "dist/cli" : "dist", page);

/** Counts the links of a page that are plain text in the package. */
const countLostLinks = (page: string): number =>
  listLinkedFiles(repository, page).length - listLinkedFiles(own, locatePacked(page)).length;

describe("the packed component", () => {
  let tarball: string;
  before(async () => {
    tarball = await pack(scratch);
    await unpack(tarball, own);
    for (const name of ["@pulumi", "ipaddr.js", "zod"]) {
      symlinkSync(join(modules, name), join(scratch, "node_modules", name));
    }
    mkdirSync(join(scratch, "node_modules", "@types"));
    symlinkSync(join(modules, "@types/node"), join(scratch, "node_modules", "@types/node"));
  });
  after(() => {
    rmSync(scratch, { recursive: true });
  });

  test("it has exactly these files", () => {
    const files = execFileSync("find", [".", "-type", "f", "-printf", "%P\n"], {
      cwd: own,
      encoding: "utf8",
    });
    // The parts of the command's bundle are named by their hashes.
    const named = files.replaceAll(/^dist\/cli\/lib\/[0-9A-Z]{8}\.js\n/gm, "");
    const list = `${named.trim().split("\n").sort().join("\n")}\n`;
    if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(golden, list);
    assert.equal(list, readFileSync(golden, "utf8"));
  });

  test("every relative link leads to a file and a heading in it", () => {
    assert.deepEqual(listDeadLinks(own, globSync("**", { cwd: own })), []);
  });

  test("from its README, links reach every page of the manual and of the examples", () => {
    const reached = listReachablePages(own, globSync("**", { cwd: own }));
    assert.ok(userPages.includes("docs/deploy-role.md"));
    assert.deepEqual(
      userPages.filter((page) => !reached.includes(locatePacked(page))),
      [],
    );
  });

  test("no link of a page for emergencies leaves it", () => {
    const names =
      "operations,backups,without-the-state,membership,self-healing,disk-space,operators,renewals";
    const pages = globSync(`docs/{runbooks/*,${names}}.md`, { cwd: repository });
    assert.ok(pages.includes("docs/runbooks/restore.md") && pages.includes("docs/backups.md"));
    assert.deepEqual(
      pages.filter((page) => countLostLinks(page) !== 0),
      [],
    );
  });

  test("its other pages lose only links to source code and to contributors' pages, and keep their blocks", () => {
    const isForContributors = (file: string): boolean =>
      /^(CONTRIBUTING\.md|(lab|test|scripts)\/)/.test(file) ||
      (file.startsWith("examples/") && !file.endsWith(".md"));
    for (const page of userPages) {
      const expected = listLinkedFiles(repository, page).filter(isForContributors).length;
      assert.equal(countLostLinks(page), expected, page);
      assert.deepEqual(readPage(own, locatePacked(page)).blocks, readPage(repository, page).blocks);
    }
  });

  test(
    "in an installation from a git URL too, every relative link works, and the README leads to every page",
    beforeRelease,
    () => {
      const files = listGitInstallFiles(repository);
      assert.deepEqual(listDeadLinks(repository, files), []);
      const reached = listReachablePages(repository, files);
      assert.deepEqual(
        userPages.filter((page) => !reached.includes(page)),
        [],
      );
    },
  );

  test("it has the licence of every package in the agent and in the stack's program", () => {
    const agent = execFileSync("tar", ["-xzOf", join(own, "dist/agent.tar.gz")], {
      encoding: "utf8",
      maxBuffer: Infinity,
    });
    const program = readFileSync(join(own, "dist/stackProgram.js"), "utf8");
    for (const [name, code] of Object.entries({
      "agent.tar.gz": agent,
      "stackProgram.js": program,
    })) {
      const licenses = readFileSync(join(own, `dist/${name}.LICENSES.txt`), "utf8");
      assert.deepEqual(listLicensedPackages(licenses), listPackagesInCode(code));
    }
  });

  test("it has the licences of the command's libraries, word for word", () => {
    const licenses = readFileSync(join(own, "dist/cli/LICENSES.txt"), "utf8");
    const lacking = ["commander", "zod", "@aws-sdk/client-s3", "protobufjs"].filter(
      (name) =>
        !listLicensedPackages(licenses).includes(name) ||
        !licenses.includes(readFileSync(join(modules, name, "LICENSE"), "utf8").trim()),
    );
    assert.deepEqual(lacking, []);
  });

  test("npm would publish it without corrections", beforeRelease, () => {
    const publish = [
      "publish",
      "--dry-run",
      "--offline",
      "--ignore-scripts",
      "--json",
      "--loglevel=warn",
    ];
    const { status, stdout, stderr } = spawnSync("npm", publish, { cwd: own, encoding: "utf8" });
    // It would also have to know who publishes.
    const corrections = stderr.replaceAll(/^npm warn (?!publish (?!.* logged in )).*\n/gm, "");
    assert.deepEqual([status, corrections], [0, ""]);
    type Published = Record<"etcd-cluster", { files: { path: string }[] }>;
    const paths = (JSON.parse(stdout) as Published)["etcd-cluster"].files.map(({ path }) => path);
    for (const file of ["LICENSE", "README.md", "CHANGELOG.md"])
      assert.ok(paths.includes(file), file);
  });

  test("publint and arethetypeswrong find nothing, and it has at most 3 MB", beforeRelease, () => {
    for (const [tool = "", ...args] of [
      ["publint", "run", "--strict"],
      ["attw", "--no-color"],
    ]) {
      const { status, said } = node(join(modules, ".bin", tool), ...args, tarball);
      assert.equal(status, 0, said);
    }
    assert.ok(statSync(tarball).size <= 3e6, `${statSync(tarball).size} bytes`);
  });

  test("the repository's manifest, which a git URL installs, describes the same package", () => {
    const manifest = (folder: string) =>
      JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Record<string, unknown>;
    const fields = [
      "name",
      "version",
      "engines",
      "os",
      "type",
      "main",
      "types",
      "exports",
      "bin",
      "dependencies",
      "peerDependencies",
      "optionalDependencies",
    ];
    const described = (folder: string): string =>
      JSON.stringify(fields.map((field) => manifest(folder)[field]));
    assert.equal(described(repository).replaceAll("components/", ""), described(own));
    // npm always adds the repository's README.
    const linkedFromReadme = ["/*.md", "docs", "examples", "{lab,scripts/agent,test}/README.md"];
    const files = (manifest(repository)["files"] as string[]).map((file) =>
      file.replace("components/", ""),
    );
    assert.deepEqual(
      files.sort(),
      [
        ...(manifest(own)["files"] as string[]),
        "package.json",
        "README.md",
        ...linkedFromReadme,
      ].sort(),
    );
  });

  test("a strict TypeScript project compiles with it", beforeRelease, () => {
    writeFileSync(join(scratch, "consumer.ts"), consumer);
    writeFileSync(join(scratch, "tsconfig.json"), JSON.stringify({ compilerOptions: settings }));
    assertCompiles(scratch, join(modules, "typescript"));
  });

  for (const [name, compilerOptions] of Object.entries(projects)) {
    const options = name === "nodenext" ? {} : beforeRelease;
    test(
      `the READMEs' programs and the manual's unit test run in Pulumi's own template, ${name}`,
      options,
      () => {
        const project = join(scratch, name);
        mkdirSync(project);
        const files = {
          "index.ts": "README.md",
          "component.ts": "components/README.md",
          "index.test.ts": "docs/package.md",
        };
        for (const [file, page] of Object.entries(files)) {
          writeFileSync(join(project, file), shown(page));
        }
        const settings = { compilerOptions, files: Object.keys(files) };
        writeFileSync(join(project, "tsconfig.json"), JSON.stringify(settings));
        assertCompiles(project, typescript5);
        assert.deepEqual(nodeIn(project, "--no-warnings", shortTraces, "-e", start), {
          status: 0,
          said: "https://10.42.0.11:2379 https://10.42.0.12:2379 https://10.42.0.13:2379\n",
        });
        assertUnitTestPasses(project);
      },
    );
  }

  test("it is imported by CommonJS and by ES modules, and importing it does nothing", () => {
    const names = [
      "BackupBucket",
      "CompactionMode",
      "Egress",
      "EtcdCluster",
      "EtcdNodeGroup",
      "LoadBalancer",
      "LogLevel",
      "MemberRole",
      "Network",
      "OperatorRole",
      "RecoveryMode",
      "TlsAuthority",
      "withEtcdMocks",
    ];
    const look = `
      const required = require("etcd-cluster");
      import("etcd-cluster").then((imported) => {
        console.log(JSON.stringify([Object.keys(required), typeof imported.EtcdCluster]));
      });`;
    const { status, said } = node("-e", look);
    assert.equal(status, 0, said);
    const [found, kind] = JSON.parse(said) as [string[], string];
    assert.deepEqual([found.sort(), kind], [names, "function"]);
  });

  test("an ES module gets the same names and values from it as from the compiled index", () => {
    const compare = `
      import assert from "node:assert/strict";
      import * as entry from "etcd-cluster";
      import * as index from ${JSON.stringify(join(own, "dist/index.js"))};
      assert.deepEqual({ ...entry }, { ...index });`;
    assert.deepEqual(node("--input-type=module", "-e", compare), { status: 0, said: "" });
  });

  test("it contains everything that machines run, and reads nothing outside itself and its peer dependencies", () => {
    const look = `
      const { locateAgentBundle, readMachineScript } = require(${JSON.stringify(join(own, "dist/artifacts/machineFiles.js"))});
      require("etcd-cluster");
      console.log(JSON.stringify([locateAgentBundle().path, readMachineScript("boot.sh"), readMachineScript("bastion.sh")]));`;
    const allowed = [scratch, modules].map((folder) => `--allow-fs-read=${folder}`);
    const { status, said } = node("--permission", "--no-warnings", ...allowed, "-e", look);
    assert.equal(status, 0, said);
    assert.deepEqual(JSON.parse(said), [
      join(own, "dist/agent.tar.gz"),
      readFileSync(join(repository, "scripts/machine/boot.sh"), "utf8"),
      readFileSync(join(repository, "scripts/machine/bastion.sh"), "utf8"),
    ]);
  });
});
