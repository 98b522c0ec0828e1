/** Gives a program in this process its own arguments, environment, standard streams and exit. */

import { AsyncLocalStorage } from "node:async_hooks";
import childProcess, { type ChildProcess, type SpawnOptions } from "node:child_process";
import { EventEmitter } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { scaleDeadline } from "../deadline.ts";
import "../inheritedEnvironment.ts";

/** A bundle that takes these two in place of Node's own, and ends by `process.exit`. */
export type Program = (process: NodeJS.Process, require: (name: string) => unknown) => void;

/** These mean what they mean for execa. */
export interface CallOptions {
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly extendEnv?: boolean;
  /** This changes the folder of the whole test process, so calls with one must not overlap. */
  readonly cwd?: string;
  readonly input?: string;
  readonly stripFinalNewline?: boolean;
}

export interface CallResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

const require = createRequire(import.meta.url);

const environmentOfCall = new AsyncLocalStorage<NodeJS.ProcessEnv>();
let runningCalls = 0;

/**
 * Makes `process.env` the environment of the call that reads it, for shared libraries such as AWS's
 * SDK. Between calls it is a plain property again, because `mock.property` cannot restore a getter.
 */
function beginCall(): void {
  runningCalls += 1;
  if (runningCalls > 1) return;
  let own = process.env;
  Object.defineProperty(process, "env", {
    get: () => environmentOfCall.getStore() ?? own,
    set: (value: NodeJS.ProcessEnv) => (own = value),
  });
}

function endCall(): void {
  runningCalls -= 1;
  if (runningCalls > 0) return;
  const value = environmentOfCall.exit(() => process.env);
  Object.defineProperty(process, "env", { value, writable: true });
}

/** The standard streams are files, so that the program's children can inherit them. */
function openStandardStreams(input: string) {
  const folder = mkdtempSync(join(tmpdir(), "etcd-call-"));
  writeFileSync(join(folder, "0"), input);
  const fds = ["r", "a", "a"].map((mode, fd) => openSync(join(folder, String(fd)), mode));
  let isOpen = true;
  const createOutput = (fd = NaN) => {
    const output = new Writable({
      write(chunk: Buffer, _encoding, done) {
        if (isOpen) writeFileSync(fd, chunk);
        done();
      },
    });
    // `pipe` ends any stream but Node's own stdout and stderr.
    return Object.assign(output, { fd, end: () => output });
  };
  return {
    fds,
    streams: {
      stdin: Readable.from([Buffer.from(input)]),
      stdout: createOutput(fds[1]),
      stderr: createOutput(fds[2]),
    },
    /** Returns what was written to stdout and stderr. */
    close(): string[] {
      isOpen = false;
      for (const fd of fds) closeSync(fd);
      const texts = ["1", "2"].map((name) => readFileSync(join(folder, name), "utf8"));
      rmSync(folder, { recursive: true });
      return texts;
    },
  };
}

/** The modules through which a program would reach the real process. */
function createStandInModules(own: NodeJS.Process, fds: readonly number[]) {
  const spawn = (file: string, args: string[], options: SpawnOptions = {}): ChildProcess => {
    const { stdio = "pipe" } = options;
    const given = Array.isArray(stdio) ? stdio : [stdio, stdio, stdio];
    const child = childProcess.spawn(file, args, {
      ...options,
      stdio: given.map((each, fd) => (each === "inherit" ? fds[fd] : each)),
    });
    // Some children end only when their parent's end closes their input.
    own.once("exit", () => child.stdin?.destroy());
    return child;
  };
  const onExit = (handler: (code: number, signal: null) => void) => {
    const listener = (code: number): void => {
      handler(code, null);
    };
    own.once("exit", listener);
    return () => own.off("exit", listener);
  };
  return new Map<string, unknown>([
    ["node:process", own],
    ["node:child_process", { ...childProcess, spawn }],
    ["node:v8", { ...process.getBuiltinModule("v8"), setFlagsFromString: () => undefined }],
    ["signal-exit", { onExit }],
  ]);
}

/** @param argv the script's path, and then its arguments */
export async function runAsProcess(
  program: Program,
  argv: readonly string[],
  { env = {}, extendEnv = true, cwd, input = "", stripFinalNewline = true }: CallOptions,
): Promise<CallResult> {
  const standard = openStandardStreams(input);
  const exit = Promise.withResolvers<number>();
  const fields = {
    ...standard.streams,
    argv: [process.execPath, ...argv],
    execArgv: [],
    exitCode: undefined,
    exit: (code?: number) => {
      exit.resolve(code ?? Number(own.exitCode ?? 0));
    },
  };
  const own = Object.create(process, Object.getOwnPropertyDescriptors(fields)) as NodeJS.Process;
  // This gives it listeners of its own.
  Reflect.apply(EventEmitter, own, []);
  own.setMaxListeners(0);
  const modules = createStandInModules(own, standard.fds);
  const load = (name: string): unknown => modules.get(name) ?? require(name);
  const variables = Object.entries({ ...(extendEnv && process.env), ...env });
  const environment = Object.fromEntries(variables.filter(([, value]) => value !== undefined));
  const folderBefore = process.cwd();
  if (cwd !== undefined) process.chdir(cwd);
  beginCall();
  environmentOfCall.run(environment, program, own, load);
  const timer = setTimeout(exit.resolve, scaleDeadline(120_000), NaN);
  const exitCode = await exit.promise;
  clearTimeout(timer);
  environmentOfCall.run(environment, () => own.emit("exit", exitCode));
  endCall();
  if (cwd !== undefined) process.chdir(folderBefore);
  const [stdout = "", stderr = ""] = standard
    .close()
    .map((text) => (stripFinalNewline ? text.replace(/\r?\n$/, "") : text));
  if (Number.isNaN(exitCode)) throw new Error(`${argv.join(" ")} hangs:\n${stderr}`);
  return { exitCode, stdout, stderr };
}
