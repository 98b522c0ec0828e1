/** Lists the fields of the JSON that `etcd-cluster` prints, by running it. */

import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { exitCodes } from "../../../scripts/cli/terminal/output.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { buildStateWithOutputs } from "../../support/operatorStack.ts";
import { root } from "../docs/files.ts";

/** Runs `etcd-cluster` from its sources, without credentials for AWS. */
function runCli(words: readonly string[], path: string): SpawnSyncReturns<string> {
  const env = {
    PATH: path,
    NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    AWS_CONFIG_FILE: "/dev/null",
  };
  return spawnSync(process.execPath, ["scripts/cli/main/main.ts", ...words], {
    cwd: root,
    env,
    encoding: "utf8",
    timeout: scaleDeadline(120_000),
  });
}

/**
 * The JSON that a command prints, if Pulumi gives these outputs and each member's agent these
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
    const { status, stdout, stderr } = runCli(command, `${folder}:/usr/bin:/bin`);
    if (status !== exitCodes.ok && status !== exitCodes.unhealthy) {
      throw new Error(`${command.join(" ")}: ${stderr}`);
    }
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
