/**
 * Parts of the agent, bundled for tests that run them with real etcds. Every bundle is an agent of
 * its own, with its own root folder; the functions that the tests use are declared here.
 */

import { createRequire } from "node:module";
import { renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { compileFunction } from "node:vm";
import { buildSync } from "esbuild";

/** What a log says. */
export interface LogFacts {
  readonly clusterId?: string;
  readonly memberId?: string;
  readonly term: bigint;
  readonly index: bigint;
  readonly commit: bigint;
  readonly vote: string;
  readonly snapshotIndex: bigint;
  readonly votersAtCommit: readonly string[];
  readonly learnersAtCommit: readonly string[];
  readonly votersAtLast: readonly string[];
  readonly learnersAtLast: readonly string[];
  readonly tornTail: boolean;
  readonly damage?: string;
}

/** What a database says. */
export interface DatabaseFacts {
  readonly term: bigint;
  readonly consistentIndex: bigint;
  readonly revision?: bigint;
}

/** A recovered survivor. */
export interface RecoveredSnapshot {
  readonly file: string;
  readonly sha256: string;
  readonly term: bigint;
  readonly index: bigint;
  readonly revision: bigint;
}

/** The agent's functions under test. */
export interface AgentLibrary {
  readWal(dataDirectory: string): Promise<LogFacts>;
  copyWalAsCommitted(from: string, to: string, memberId: bigint): Promise<void>;
  readDatabase(file: string): Promise<DatabaseFacts>;
  checkDatabase(file: string, etcdFolder: string): Promise<string | undefined>;
  snapshotSurvivorData(options: {
    readonly dataDirectory: string;
    readonly workFolder: string;
    readonly etcdFolder: string;
    readonly log: (line: string) => void;
    readonly acceptDamage?: boolean;
  }): Promise<RecoveredSnapshot>;
}

const repository = join(dirname(fileURLToPath(import.meta.url)), "../../..");

/** Bundles and loads them. */
export function loadAgentLibrary(): AgentLibrary {
  return bundleAndLoad([
    "scripts/agent/adapters/datadir/wal/log",
    "scripts/agent/adapters/datadir/wal/copy",
    "scripts/agent/adapters/datadir/database",
    "scripts/agent/backup/snapshotFromWal",
  ]) as AgentLibrary;
}

/**
 * Replaces the log of a stopped etcd with the copy that recovery would make of it, in which every
 * entry is committed.
 */
export async function commitAllWalEntries(
  agent: AgentLibrary,
  dataDirectory: string,
): Promise<void> {
  const { memberId = "" } = await agent.readWal(dataDirectory);
  const copy = join(dataDirectory, "copy");
  const wal = join("member", "wal");
  await agent.copyWalAsCommitted(dataDirectory, copy, BigInt(`0x${memberId}`));
  rmSync(join(dataDirectory, wal), { recursive: true });
  renameSync(join(copy, wal), join(dataDirectory, wal));
  rmSync(copy, { recursive: true });
}

/**
 * Everything that some of the program's files export. With a `root`, the agent's paths are under
 * that folder instead of /.
 */
export function bundleAndLoad(files: readonly string[], root = ""): unknown {
  return compileLibrary(files.map((name) => `export * from "./${name}";`).join("\n"))(root);
}

/**
 * Bundles a module, and returns a function that loads a new instance of it for a root folder. The
 * instances share the large packages, which Node loads once and from its compile cache.
 */
export function compileLibrary(
  contents: string,
  alias: Record<string, string> = {},
): (root: string) => unknown {
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: repository },
    bundle: true,
    alias,
    external: ["@aws-sdk/*", "@smithy/*", "@grpc/*", "etcd3", "zod"],
    supported: { "dynamic-import": false },
    write: false,
    platform: "node",
    target: "node24",
    format: "cjs",
  });
  const evaluate = compileFunction(outputFiles[0]?.text ?? "", ["module", "require"], {
    filename: "library.cjs",
  }) as (module: object, require: NodeJS.Require) => void;
  return (root) => {
    const before = process.env["ETCD_AGENT_ROOT"];
    process.env["ETCD_AGENT_ROOT"] = root;
    try {
      const module = { exports: {} };
      evaluate(module, createRequire(import.meta.url));
      return module.exports;
    } finally {
      if (before === undefined) delete process.env["ETCD_AGENT_ROOT"];
      else process.env["ETCD_AGENT_ROOT"] = before;
    }
  };
}
