/**
 * Tests the bundled `etcd-cluster` where there is neither a stack nor AWS, or a fake `pulumi` and
 * `ssh`.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Command } from "commander";
import { execa } from "execa";
import { repositoryRoot } from "../../../../lab/toolchain/engine.ts";
import { examplesByCommand } from "../../../../scripts/cli/main/define.ts";
import { createCliProgram } from "../../../../scripts/cli/main/program.ts";
import {
  renderCliReference,
  cliReferencePath,
} from "../../../../scripts/build/pages/cliReference.ts";
import { loadManualSections } from "../../../../scripts/cli/commands/runbook.ts";
import { listProcessesWithPs } from "../../../../scripts/cli/stateRepair/processes.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { clusterResources } from "../../../support/operatorStack.ts";
import { waitFor } from "../../../support/poll.ts";
import { needs } from "../../../support/programs.ts";
import { callCli } from "../../../support/inProcess/programs.ts";
import { shippedCommand } from "../../../support/shippedCommand.ts";

const folder = realpathSync(mkdtempSync(join(tmpdir(), "etcd-binary-")));
const file = (name: string): string => join(folder, name);
const place = {
  cwd: folder,
  env: { PATH: `${folder}:/usr/bin:/bin`, AWS_EC2_METADATA_DISABLED: "true" },
  extendEnv: false,
  reject: false,
} as const;
const typed = async (...args: string[]) => callCli(args, place);

before(() => {
  writeFileSync(file("state"), JSON.stringify({ deployment: { resources: clusterResources() } }));
  const programs = {
    pulumi: `echo "$PULUMI_STACK in $PWD" > '${file("asked")}'; cat '${file("state")}'`,
    ssh: `for last; do :; done
      echo "\${last##* }" | base64 -d 2>/dev/null | grep -q '"restart"' && touch '${file("restarted")}'
      echo "$2" > '${file("config")}'; while [ -e '${file("slow")}' ]; do sleep 0.1; done; echo refused >&2; exit 1`,
  };
  for (const [name, text] of Object.entries(programs))
    writeFileSync(file(name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
});

after(() => {
  rmSync(folder, { recursive: true });
});

const below = (command: Command, path: string[] = []): [string[], Command][] =>
  command.commands.flatMap(
    (each) =>
      [[[...path, each.name()], each], ...below(each, [...path, each.name()])] as [
        string[],
        Command,
      ][],
  );

test("every command has help with an example, and does not ask Pulumi for it", async () => {
  for (const [path] of below(createCliProgram())) {
    const { stdout, exitCode } = await typed(...path, "--help");
    assert.match(stdout, new RegExp(`\nExamples?:\n {2}etcd-cluster ${path.join(" ")}`));
    assert.equal(exitCode, 0);
  }
  assert.equal(existsSync(file("asked")), false);
});

/** The commands that the examples, the pages and the messages of the product show. */
async function shownCommands(): Promise<string[]> {
  const places = [
    "*.md",
    "components/*.ts",
    "scripts/*.ts",
    ":!components/CHANGELOG.md",
    ":!docs/reference/cli.md",
  ];
  const pattern = "(^|[`(]|-- )etcd-cluster [a-z][^`|&#>;)]*";
  const search = ["grep", "--no-index", "--exclude-standard", "-ohE", pattern, "--", ...places];
  const { stdout } = await execa("git", search, { cwd: repositoryRoot });
  const examples = below(createCliProgram()).flatMap(
    ([, each]) => examplesByCommand.get(each) ?? [],
  );
  return [
    ...new Set(
      [...stdout.split("\n"), ...examples].map((line) =>
        line.replace(/^.*?etcd-cluster /, "").replace(/\\$| -- .*/, ""),
      ),
    ),
  ];
}

test("every command that is shown anywhere exists, with its options and its runbook", async () => {
  const all = below(createCliProgram());
  const runbooks = loadManualSections().map(({ name }) => name);
  const shown = (await shownCommands()).filter((line) => !/^\$\{/.test(line));
  assert.ok(shown.length > 60);
  for (const line of shown) {
    const words = line.trim().split(/\s+/);
    const [path, command] =
      all.findLast(([each]) => each.every((name, at) => words[at] === name)) ?? assert.fail(line);
    const known = [...command.options.map(({ long }) => long), "--help"];
    const flags = path[0] === "etcdctl" ? [] : words.filter((word) => /^--[a-z]/.test(word));
    assert.deepEqual(
      flags.filter((flag) => !known.includes(flag)),
      [],
      line,
    );
    if (path[0] === "runbook" && /^[a-z-]+$/.test(words[1] ?? ""))
      assert.ok(runbooks.includes(words[1] ?? ""), line);
  }
  for (const name of [
    "without-ssh",
    "what-a-refusal-needs",
    "waits-and-what-ends-them",
    "no-machine-starts",
  ]) {
    assert.ok(runbooks.includes(name), name);
  }
});

test("the reference page is what the definitions say", async () => {
  assert.equal(
    readFileSync(cliReferencePath, "utf8"),
    await renderCliReference(),
    "run: npm run generate",
  );
});

test("wrong arguments end with 2, and say what is wrong", async () => {
  for (const [args, message] of [
    [["stauts"], /Did you mean status\?/],
    [["logs"], /missing required argument 'member'/],
    [["verify", "--timeout-seconds", "1m"], /Expected a whole number from 1 to 9999/],
    [["status", "--cwd", "nowhere"], /--cwd nowhere: there is no such folder/],
    [["restore", "--at", "yesterday"], /expected a time in UTC/],
    [["runbook", "nothing"], /there is no runbook nothing/],
  ] as const) {
    const { stdout, stderr, exitCode } = await typed(...args);
    assert.match(stderr, message);
    assert.deepEqual([stdout, exitCode], ["", 2]);
  }
});

test("the stack and its folder may be named before or after the command", async () => {
  mkdirSync(file("infra"));
  for (const args of [
    ["-s", "prod", "-C", "infra", "logs", "m1"],
    ["logs", "m1", "--stack=prod", "--cwd", "infra"],
  ]) {
    await typed(...args);
    assert.equal(readFileSync(file("asked"), "utf8"), `prod in ${file("infra")}\n`);
    rmSync(file("asked"));
  }
});

test(
  "nothing is destroyed without the cluster's name: typed on a terminal, or after --confirm",
  needs("script"),
  async () => {
    const reached = async (run: Promise<{ exitCode?: number | undefined }>) => {
      rmSync(file("restarted"), { force: true });
      return [(await run).exitCode, existsSync(file("restarted"))];
    };
    const onTerminal = async (keys: string) => {
      const command = `${process.execPath} ${shippedCommand} restart m1`;
      const child = execa("script", ["-qec", command, "/dev/null"], {
        ...place,
        timeout: scaleDeadline(60_000),
      });
      let shown = "";
      const answer = (chunk: Buffer) => {
        shown += chunk.toString();
        if (!shown.includes("type the cluster's name (dev): ")) return;
        child.stdout.off("data", answer);
        child.stdin.write(keys);
      };
      child.stdout.on("data", answer);
      return child;
    };
    const [ctrlC, ctrlD] = ["\u0003", "\u0004"];
    assert.deepEqual(await reached(typed("restart", "m1")), [4, false]);
    assert.deepEqual(await reached(typed("restart", "m1", "--confirm", "prod")), [1, false]);
    assert.deepEqual(await reached(typed("restart", "m1", "--confirm", "")), [1, false]);
    assert.deepEqual(await reached(onTerminal("yes\n")), [1, false]);
    assert.deepEqual(await reached(onTerminal("\n")), [4, false]);
    assert.deepEqual(await reached(onTerminal(ctrlD)), [4, false]);
    assert.deepEqual(await reached(onTerminal(`dev${ctrlC}`)), [4, false]);
    assert.deepEqual(await reached(onTerminal("dev\n")), [1, true]);
    // A program that pipes the answer into a terminal may send the end of input in the same read.
    assert.deepEqual(await reached(onTerminal(`dev\n${ctrlD}`)), [1, true]);
    assert.deepEqual(await reached(typed("restart", "m1", "--confirm", "dev")), [1, true]);
  },
);

test("the keys are removed even after SIGKILL", async () => {
  rmSync(file("config"), { force: true });
  writeFileSync(file("slow"), "");
  const child = execa(process.execPath, [shippedCommand, "logs", "m1"], {
    ...place,
    stdio: "ignore",
  });
  const { value: config } = await waitFor("ssh", 60, () =>
    Promise.resolve(readFileSync(file("config"), "utf8").trim() || undefined),
  );
  assert.equal(existsSync(config), true);
  child.kill("SIGKILL");
  rmSync(file("slow"));
  await waitFor("the folder to go", 30, () => Promise.resolve(!existsSync(config) || undefined));
});

test("a runbook is found by CloudWatch's name, and has neither links nor rehearsals", async () => {
  const { stdout } = await typed("runbook", "etcd-prod-member-down-m2");
  assert.match(
    stdout,
    /^#### member-down\n[^]*no machine starts \(`etcd-cluster runbook no-machine-starts`\)/,
  );
  assert.doesNotMatch((await typed("runbook", "Go back to a moment")).stdout, /lab only|\]\(/i);
});

test("bash completes commands, subcommands, options and members", async () => {
  writeFileSync(file("completion"), (await typed("completion", "bash")).stdout);
  const offered = async (...words: string[]) => {
    const script =
      '. ./completion; COMP_WORDS=("$0" "$@"); COMP_CWORD=$#; _etcd_cluster; echo "${COMPREPLY[*]}"';
    return (await execa("bash", ["-c", script, "etcd-cluster", ...words], place)).stdout;
  };
  assert.equal(await offered("sta"), "status state");
  assert.equal(await offered("--stack", "prod", "backup", "l"), "list");
  assert.equal(await offered("state", "repair", "--t"), "--take-back");
  assert.equal(await offered("logs", "m"), "m1 m2 m3 m4 m5 m6 m7");
  assert.equal(await offered("runbook", "no-s"), "no-space");
});

test(
  "without /proc, Pulumi's processes are found with ps and lsof",
  { skip: !existsSync("/usr/bin/lsof") },
  async (t) => {
    mkdirSync(file("other"));
    copyFileSync("/bin/sleep", file("other/pulumi"));
    const engine = execa(file("other/pulumi"), ["60"], { cwd: file("other"), reject: false });
    t.after(() => engine.kill());
    await once(engine, "spawn");
    assert.deepEqual(
      listProcessesWithPs(file("other")).map(({ pid, kind }) => [pid, kind]),
      [[engine.pid, "engine"]],
    );
    assert.deepEqual(listProcessesWithPs(folder), []);
  },
);
