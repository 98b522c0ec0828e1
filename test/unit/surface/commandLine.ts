/** Lists make's targets and variables, and the scripts' flags and JSON fields, by running them. */

import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { scaleDeadline } from "../../support/deadline.ts";
import { buildStateWithOutputs } from "../../support/operatorStack.ts";
import { filesMatching, root } from "../docs/files.ts";

/**
 * Runs a program in the checkout, without credentials for AWS and without the variables of the make
 * that runs the tests.
 */
function run(file: string, args: readonly string[], path: string): SpawnSyncReturns<string> {
  const env = {
    PATH: path,
    NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    AWS_CONFIG_FILE: "/dev/null",
  };
  return spawnSync(file, args, {
    cwd: root,
    env,
    encoding: "utf8",
    timeout: scaleDeadline(120_000),
  });
}

const make = (...args: string[]): SpawnSyncReturns<string> =>
  run("make", args, process.env["PATH"] ?? "");

const found = (text: string, pattern: RegExp): string[] => text.match(pattern) ?? [];

/** The targets that `make help` names, which make has to accept. */
export function makeTargets(): string[] {
  const named = found(make("help").stdout, /(?<=^ +make )[a-z-]*[a-z](?= )|\btest-[a-z]+/gm);
  const { status, stderr } = make("-n", ...named);
  if (status !== 0) throw new Error(`make refuses a target of its own help: ${stderr}`);
  return named.map((each) => `make ${each}`);
}

/**
 * The variables that the code reads, of those that are documented for make or among the `known`
 * lines.
 */
export function makeVariables(known: readonly string[]): string[] {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const pages = filesMatching("*.md").map(read).join("\n");
  const lines = [make("help").stdout, ...found(pages, /\bmake [a-z].*/g), ...known].join("\n");
  const code = filesMatching("*.ts", "*.sh", "Makefile", ":!test/unit").map(read).join("\n");
  return [...new Set(found(lines, /\b[A-Z][A-Z_]+(?==)/g))]
    .filter((name) => !/^(AWS|PULUMI|ETCDCTL)_/.test(name))
    .filter((name) => new RegExp(`"${name}"|env\\.${name}\\b|\\$\\{?${name}\\b`).test(code))
    .map((name) => `make ${name}=`);
}

/**
 * The scripts' paths and the flags of their synopses, which they have to accept in that form.
 * Nothing for a file that is no command.
 */
export function scriptFlags(scripts: readonly string[]): string[] {
  const args = [join(import.meta.dirname, "askScripts.ts"), ...scripts];
  // With an empty PATH, a script that overlooks --help finds neither Pulumi nor ssh.
  const { status, stdout, stderr } = run(process.execPath, args, "/nonexistent");
  if (status !== 0) throw new Error(stderr);
  return JSON.parse(stdout) as string[];
}

/**
 * The JSON that a script prints, if Pulumi gives these outputs and each member's agent these
 * answers.
 */
export function printedJson(
  command: readonly string[],
  outputs: object,
  answers: Readonly<Record<string, object>>,
): unknown {
  const folder = mkdtempSync(join(tmpdir(), "etcd-surface-"));
  try {
    for (const [name, content] of Object.entries({
      outputs: buildStateWithOutputs(outputs),
      ...answers,
    })) {
      writeFileSync(join(folder, name), JSON.stringify(content));
    }
    const programs = {
      pulumi: `cat '${folder}/outputs'`,
      ssh: `while [ "$1" != -- ]; do shift; done; cat '${folder}'/"$2"`,
    };
    for (const [name, script] of Object.entries(programs)) {
      writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
    const { status, stdout, stderr } = run(process.execPath, command, `${folder}:/usr/bin:/bin`);
    if (status !== 0) throw new Error(`${command.join(" ")}: ${stderr}`);
    return JSON.parse(stdout);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** A line for every field of a JSON value, with each type that it has there. */
export function jsonFields(path: string, value: unknown): string[] {
  if (Array.isArray(value)) {
    return [`${path}: array`, ...value.flatMap((item) => jsonFields(`${path}[]`, item))];
  }
  if (value === null) return [`${path}: null`];
  const fields: [string, unknown][] = typeof value === "object" ? Object.entries(value) : [];
  return [
    `${path}: ${typeof value}`,
    ...fields.flatMap(([name, field]) => jsonFields(`${path}.${name}`, field)),
  ];
}
