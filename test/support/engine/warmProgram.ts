/**
 * Serves Pulumi programs to `pulumi up --client` from processes that stay, so that a run neither
 * loads the SDK nor compiles it again.
 */

import { fork, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { join } from "node:path";
import type { sendUnaryData, ServerUnaryCall } from "@grpc/grpc-js";
import languageGrpc from "@pulumi/pulumi/proto/language_grpc_pb.js";
import language from "@pulumi/pulumi/proto/language_pb.js";
import { listenOnLoopback } from "../../../lab/providers/shared/listen.ts";
import { grpc, pluginInfo } from "../../../lab/providers/shared/proto.ts";
import { scaleDeadline } from "../deadline.ts";

type Variables = Readonly<Record<string, string>>;

/** What warmProgramHost.cjs says of a run. */
interface RunOutcome {
  /** Whether the program has failed, and has reported why. */
  readonly bail?: boolean;
  readonly error?: string;
}

const idleHosts: ChildProcess[] = [];

function startHost(env: Variables): ChildProcess {
  const file = join(import.meta.dirname, "warmProgramHost.cjs");
  return fork(file, { env, execArgv: [], stdio: ["ignore", "pipe", "pipe", "ipc"] });
}

/** An idle host does not keep the test's process alive, and ends with it. */
function releaseHost(host: ChildProcess): void {
  for (const each of [host, host.channel, host.stdout as Socket, host.stderr as Socket])
    each?.unref();
  idleHosts.push(host);
}

async function runOnHost(
  request: language.RunRequest.AsObject,
  env: Variables,
  print: (chunk: Buffer) => void,
  overdue: AbortSignal,
): Promise<RunOutcome> {
  const host = idleHosts.pop() ?? startHost(env);
  const outputs = [host.stdout, host.stderr];
  for (const output of outputs) output?.on("data", print);
  const ended = new AbortController();
  overdue.addEventListener("abort", () => host.kill("SIGKILL"), ended);
  host.send({ request, env });
  const outcome = await Promise.race([
    once(host, "message", ended).then(([message]) => message as RunOutcome),
    once(host, "exit", ended).then((how) => ({ error: `the program ended: ${how.join(" ")}` })),
  ]);
  ended.abort();
  for (const output of outputs) output?.off("data", print);
  if (host.connected) releaseHost(host);
  return outcome;
}

/** Serves the project's program, with this environment, until `stop` is called. */
export async function serveProgram(env: Variables) {
  let printed = "";
  const runs: Promise<unknown>[] = [];
  const overdue = new AbortController();
  const server = new grpc.Server();
  const answerWith = (response: object) => (_call: unknown, respond: sendUnaryData<object>) => {
    respond(null, response);
  };
  server.addService(languageGrpc.LanguageRuntimeService, {
    getPluginInfo: answerWith(new pluginInfo.PluginInfo()),
    getRequiredPlugins: answerWith(new language.GetRequiredPluginsResponse()),
    run(call: ServerUnaryCall<language.RunRequest, unknown>, respond: sendUnaryData<object>) {
      const run = runOnHost(
        call.request.toObject(),
        env,
        (chunk) => (printed += String(chunk)),
        overdue.signal,
      );
      runs.push(
        run.then(({ bail = false, error = "" }) => {
          respond(null, new language.RunResponse().setBail(bail).setError(error));
        }),
      );
    },
  });
  return {
    address: `127.0.0.1:${await listenOnLoopback(server)}`,
    /** Waits for the program's end, kills one that outlives its engine, and returns what it has printed. */
    async stop(): Promise<string> {
      const timer = setTimeout(() => {
        overdue.abort();
      }, scaleDeadline(30_000));
      await Promise.all(runs);
      clearTimeout(timer);
      server.forceShutdown();
      return printed;
    },
  };
}
