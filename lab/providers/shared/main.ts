/** Runs a provider as a Pulumi plugin. */

import { flushCompileCache } from "node:module";

import { connectEngineLog } from "./engineLog.ts";
import { formatProviderError } from "./errors.ts";
import { listenOnLoopback } from "./listen.ts";
import { grpc, providerGrpc } from "./proto.ts";
import type { LabProvider } from "./provider.ts";
import { ProviderGrpcService } from "./service.ts";

/** The same limit on a gRPC message's size as in Pulumi. */
const maxGrpcMessageBytes = 400 * 1024 * 1024;

export interface RunningProviderServer {
  /** The loopback port on which the provider's gRPC server listens. */
  readonly port: number;
  readonly stop: () => void;
}

/** Serves a provider on a free loopback port, and sends its log messages to the Pulumi engine. */
export async function serveProvider(
  provider: LabProvider,
  engineAddress: string | undefined,
): Promise<RunningProviderServer> {
  const server = new grpc.Server({
    "grpc.max_receive_message_length": maxGrpcMessageBytes,
    "grpc.max_send_message_length": maxGrpcMessageBytes,
  });
  const service = new ProviderGrpcService(provider, connectEngineLog(engineAddress));
  server.addService(providerGrpc.ResourceProviderService, service.methods());
  return {
    port: await listenOnLoopback(server),
    stop: () => {
      server.forceShutdown();
      provider.stop();
    },
  };
}

/**
 * Serves a provider for the parent Pulumi process, and prints the port for Pulumi to connect to.
 * Pulumi kills its plugins, so no resource may depend on this process.
 */
export async function runProviderPlugin(provider: LabProvider): Promise<void> {
  // A library's uncaught connection error must not abort the provider's other operations.
  process.on("uncaughtException", (error) => {
    process.stderr.write(`${formatProviderError(error)}\n`);
  });
  exitWithParent();
  const { port } = await serveProvider(provider, findEngineAddress(process.argv));
  process.stdout.write(`${port}\n`);
  flushCompileCachePeriodically();
}

/** Node saves its compile cache only on a normal exit, but Pulumi kills its plugins. */
function flushCompileCachePeriodically(): void {
  setInterval(flushCompileCache, 1000).unref();
}

/** A killed engine cannot stop its plugins, so each plugin exits when its parent pid changes. */
function exitWithParent(): void {
  const parent = process.ppid;
  setInterval(() => {
    if (process.ppid !== parent) {
      process.exit(0);
    }
  }, 1000).unref();
}

/** The engine's address is the only command-line argument of the form host:port. */
function findEngineAddress(argv: readonly string[]): string | undefined {
  return argv.slice(2).find((argument) => /^[\w.-]+:\d+$/.test(argument));
}
