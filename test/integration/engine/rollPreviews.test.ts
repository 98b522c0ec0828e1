/**
 * Checks the preview that each roll of `make test-rolls` expects, with the real engine and real
 * certificates, but without machines.
 */

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { parse } from "yaml";

import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { addAllRolls } from "../../e2e/rolls/allRolls.ts";
import { assertMeant, changesOf } from "../../e2e/rolls/harness/preview.ts";
import { registeredRolls, resolveSettings, type Roll } from "../../e2e/rolls/harness/roll.ts";
import { rollsStack, type Settings } from "../../e2e/rolls/harness/stack.ts";
import { StandInStack, type RunOptions } from "../../support/engine/standInStack.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const dev = parse(readFileSync(join(repositoryRoot, "Pulumi.dev.yaml"), "utf8")) as {
  config: Settings;
};
const firstSettings: Settings = { ...dev.config, ...rollsStack.settings };

const rollsOfMakeTest = ["flag", "grow", "shrink-to-one"];

let stack: StandInStack;

/** Restores a cluster that runs with some settings, by their JSON. Many rolls share one. */
const savedClusters = new Map<string, () => void>();

/** Runs the program with a stack's config, and with an archive for its version of etcd. */
async function runProgram(config: Settings, options?: RunOptions): Promise<string> {
  const own = Object.entries(config).filter(([key]) => key.startsWith("etcd-cluster:"));
  const etcdVersion = (config["etcd-cluster:etcdVersion"] ?? defaultLabEtcdVersion) as string;
  const archive = join(stack.folder, `etcd-${etcdVersion}`);
  writeFileSync(archive, etcdVersion);
  const settings = {
    bastion: {},
    loadBalancer: true,
    etcdVersion,
    artifacts: { node: { path: join(stack.folder, "node") }, etcd: { path: archive } },
    ...Object.fromEntries(own.map(([key, value]) => [key.replace(/.*:/, ""), value])),
  };
  const { failed, said } = await stack.run(settings, options);
  assert.ok(!failed, said.slice(-4000));
  return said;
}

/** Takes the cluster from `now` to what a roll begins with, and returns those settings. */
async function bringTo(now: Settings, given: Roll["given"]): Promise<Settings> {
  const key = JSON.stringify(now);
  const restore = savedClusters.get(key);
  if (restore === undefined) {
    await runProgram(now);
    savedClusters.set(key, stack.save());
  } else restore();
  const next = { ...now, ...resolveSettings(given, now) };
  return isDeepStrictEqual(next, now) ? now : bringTo(next, given);
}

describe("the preview of a roll is what test-rolls expects", () => {
  before(async () => {
    stack = await StandInStack.create();
    await stack.useRealTls();
  });
  after(() => {
    stack.remove();
  });
  addAllRolls();
  const names = chosen(
    registeredRolls.map(({ name }) => name),
    process.env["ROLL"] ?? "",
  );
  for (const { name, given, change, differences = {}, preview } of registeredRolls) {
    if (!names.includes(name)) continue;
    test(name, rollsOfMakeTest.includes(name) ? {} : beforeRelease, async (t) => {
      const now = await bringTo(firstSettings, given);
      for (const [differs, file] of [
        [differences.agent, "agent.tar.gz"],
        [differences.bootScript, "boot.sh"],
      ] as const) {
        if (differs !== true) continue;
        const path = stack.locateMachineFile(file);
        const original = readFileSync(path);
        t.after(() => {
          writeFileSync(path, original);
        });
        appendFileSync(path, "# Of another release.\n");
      }
      const changed = { ...now, ...resolveSettings(change, now) };
      assertMeant(
        changesOf(await runProgram(changed, { command: ["preview", "--json"] })),
        preview,
      );
    });
  }
});
