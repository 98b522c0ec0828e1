/** Tests the shell of `make env`. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";

// Before the modules read them.
const scratch = mkdtempSync(join(tmpdir(), "etcd-toolchain-"));
process.env["XDG_CACHE_HOME"] = join(scratch, "cache");
process.env["ETCD_LAB_STATE"] = join(scratch, "state");
const { listHostPathFolders } = await import("../../../lab/toolchain/hostPath.ts");
const { formatShellExports, installCliWrappers } = await import("../../../lab/cli/environment.ts");
const { refreshMergedConfig, getStackSaltPath, getStackStatePath } =
  await import("../../../lab/cli/stackConfig.ts");

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");
const cache = join(scratch, "cache", "etcd-cluster");
after(() => {
  rmSync(scratch, { recursive: true });
});

test("the host's PATH excludes the lab's own folders", () => {
  const own = [join(scratch, "state", "bin"), join(cache, "engine-0123")];
  assert.deepEqual(listHostPathFolders([...own, "/usr/bin", "", "/bin"].join(":")), [
    "/usr/bin",
    "/bin",
  ]);
});

test("exported values survive the shell, whatever characters they contain", () => {
  const environment = { A: 'it\'s $HOME `x` "q"', B: "line\nbreak", C: "" };
  const output = execFileSync("bash", [
    "-c",
    `${formatShellExports(environment)}\nprintf '%s|' "$A" "$B" "$C"`,
  ]);
  assert.equal(output.toString(), `${Object.values(environment).join("|")}|`);
});

test("programs in the checkout get the component's sources, those elsewhere what is installed there", () => {
  const [bin, engine, elsewhere] = ["bin", "engine", "elsewhere"].map((name) =>
    join(scratch, "wrapper", name),
  ) as [string, string, string];
  for (const folder of [engine, elsewhere]) mkdirSync(folder, { recursive: true });
  writeFileSync(join(engine, "pulumi"), '#!/bin/sh\necho "$NODE_OPTIONS|$*"\n', { mode: 0o755 });
  symlinkSync(process.execPath, join(engine, "node"));
  installCliWrappers(bin, engine);
  const seen = (cwd: string, options: string): string =>
    execFileSync(join(bin, "pulumi"), ["preview", "--diff"], {
      cwd,
      encoding: "utf8",
      env: { ETCD_LAB_STATE: join(scratch, "state"), NODE_OPTIONS: options },
    }).trim();
  const condition = "--conditions=etcd-cluster-source";
  assert.equal(seen(join(repository, "examples/minimal"), ""), `${condition}|preview --diff`);
  const preload = `-r "${join(repository, "scripts/program/skipTsNode.cjs")}"`;
  assert.equal(
    seen(repository, "--no-warnings"),
    `${condition} --no-warnings ${preload}|preview --diff`,
  );
  assert.equal(seen(elsewhere, "--no-warnings"), "--no-warnings|preview --diff");
});

test("the checkout's nodeargs skip ts-node only for its program, and only if Node strips types", () => {
  const { runtime } = parse(readFileSync(join(repository, "Pulumi.yaml"), "utf8")) as {
    runtime: { options: { nodeargs: string } };
  };
  const [flag = "", file = ""] = runtime.options.nodeargs.split(" ");
  const readSetting = (cwd: string, ...args: string[]): string =>
    execFileSync(process.execPath, [...args, "-p", "process.env.PULUMI_NODEJS_TYPESCRIPT"], {
      cwd,
      encoding: "utf8",
      env: { PULUMI_NODEJS_TYPESCRIPT: "true" },
    }).trim();
  assert.equal(readSetting(repository, flag, file), "undefined");
  assert.equal(readSetting(repository, flag, file, "--no-experimental-strip-types"), "true");
  assert.equal(readSetting(scratch, flag, join(repository, file)), "true");
});

describe("the config that pulumi sees", () => {
  const project = join(scratch, "project");
  mkdirSync(join(project, "deeper"), { recursive: true });
  writeFileSync(join(project, "Pulumi.yaml"), "name: etcd-cluster\n");
  writeFileSync(join(project, "Pulumi.dev.yaml"), "config:\n  etcd-cluster:size: 3\n");
  const salt = getStackSaltPath({ project: "etcd-cluster", stack: "dev" });
  mkdirSync(dirname(salt), { recursive: true });
  writeFileSync(salt, "v1:s");
  const node = { path: "/n" };
  const etcds: Readonly<Record<string, string>> = { "3.6.17": "/e6", [defaultEtcdVersion]: "/e7" };

  async function seen(args: readonly string[], folder: string, stack?: string): Promise<unknown> {
    const file = await refreshMergedConfig(args, folder, stack, (version) => {
      const path = etcds[version];
      return Promise.resolve({ node, ...(path !== undefined && { etcd: { path } }) });
    });
    return file === undefined ? undefined : parse(readFileSync(file, "utf8"));
  }
  const expected = {
    encryptionsalt: "v1:s",
    config: {
      "etcd-cluster:artifacts": { node, etcd: { path: "/e7" } },
      "etcd-cluster:size": 3,
    },
  };

  const cases: readonly [string, Promise<unknown>, unknown][] = [
    ["is merged for the selected stack", seen(["up"], project, "dev"), expected],
    ["is found from a folder further down", seen(["up"], join(project, "deeper"), "dev"), expected],
    ["is found with --cwd", seen(["up", "-C", project], "/", "dev"), expected],
    [
      "is that of --stack, not of the environment",
      seen(["up", "-s", "dev"], project, "prod"),
      expected,
    ],
    [
      "knows a stack by its full name",
      seen(["up", "-s", "organization/etcd-cluster/dev"], project),
      expected,
    ],
    [
      "is left alone for a stack the lab does not have",
      seen(["up", "-s", "aws"], project, "dev"),
      undefined,
    ],
    ["is left alone where there is no project", seen(["version"], "/", "dev"), undefined],
  ];
  for (const [name, actual, wanted] of cases) {
    test(name, async () => {
      assert.deepEqual(await actual, wanted);
    });
  }

  for (const [version, etcd] of [
    ["3.6.17", { etcd: { path: "/e6" } }],
    ["9.9.9", {}],
  ] as const) {
    test(`has the archive of etcd ${version} where there is one`, async () => {
      const other = join(scratch, `project-${version}`);
      mkdirSync(other);
      writeFileSync(join(other, "Pulumi.yaml"), "name: etcd-cluster\n");
      const tracked = `config:\n  etcd-cluster:etcdVersion: ${version}\n`;
      writeFileSync(join(other, "Pulumi.dev.yaml"), tracked);
      const { config } = (await seen(["up"], other, "dev")) as { config: Record<string, unknown> };
      assert.deepEqual(config["etcd-cluster:artifacts"], { node, ...etcd });
    });
  }

  test("is read with a byte order mark and CRLF, but only in UTF-8", async () => {
    const other = join(scratch, "project-from-windows");
    mkdirSync(other);
    writeFileSync(join(other, "Pulumi.yaml"), "name: etcd-cluster\n");
    const file = join(other, "Pulumi.dev.yaml");
    const text = "\ufeffconfig:\r\n  etcd-cluster:size: 3\r\n";
    writeFileSync(file, text);
    assert.deepEqual(await seen(["up"], other, "dev"), expected);
    writeFileSync(file, text, "utf16le");
    await assert.rejects(seen(["up"], other, "dev"), {
      message: `${file} is not UTF-8: save it as UTF-8`,
    });
  });

  test("is that of another project, once its stack exists", async () => {
    const foreign = join(scratch, "foreign");
    mkdirSync(foreign);
    writeFileSync(join(foreign, "Pulumi.yaml"), "name: shop\n");
    writeFileSync(join(foreign, "Pulumi.dev.yaml"), "encryptionsalt: v1:own\n");
    assert.equal(await seen(["stack", "init", "dev"], foreign, "dev"), undefined);
    const state = getStackStatePath({ project: "shop", stack: "dev" });
    mkdirSync(dirname(state), { recursive: true });
    writeFileSync(state, "{}");
    const withEtcd = (path: string) => ({
      encryptionsalt: "v1:own",
      config: { "shop:artifacts": { node, etcd: { path } } },
    });
    assert.deepEqual(await seen(["up"], foreign, "dev"), withEtcd("/e7"));
    // A cluster that runs keeps its version, whatever the default is; also if its first run did not
    // finish.
    const of = (memory: string, etcdVersion?: string) => ({
      type: `etcd-cluster:index:${memory}`,
      outputs: { etcdVersion },
    });
    for (const resources of [
      [of("Transition", "3.6.17"), of("Begun", defaultEtcdVersion)],
      [of("Transition"), of("Begun", "3.6.17")],
    ]) {
      writeFileSync(state, JSON.stringify({ checkpoint: { latest: { resources } } }));
      assert.deepEqual(await seen(["up"], foreign, "dev"), withEtcd("/e6"));
    }
    assert.deepEqual(await seen(["up"], project, "dev"), expected);
  });

  test("an edit takes effect at once", async () => {
    writeFileSync(join(project, "Pulumi.dev.yaml"), "config:\n  etcd-cluster:size: 5\n");
    const now = (await seen(["up"], project, "dev")) as typeof expected;
    assert.equal(now.config["etcd-cluster:size"], 5);
  });
});
