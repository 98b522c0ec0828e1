/** The HTTP server of the lab's AWS API. */

import { chmodSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import type { HttpResponse, RawHttpRequest } from "./call.ts";

/** The largest request body that the lab reads: S3's limit for one put, which backups use. */
const maxRequestBodyBytes = 5 * 2 ** 30;

/** Hooks by which fault injection stalls a request or drops its response. */
export interface RequestFaultHooks {
  readonly shouldStall: (incoming: IncomingMessage) => boolean;
  /** Stalls a request as soon as its headers arrive; the handler never sees it. */
  readonly stall: (incoming: IncomingMessage, address: string) => void;
  /** Whether to close the connection without a response after the request was carried out. */
  readonly shouldDropResponse: (incoming: IncomingMessage, status: number) => boolean;
}

export type HttpRequestHandler = (request: RawHttpRequest) => Promise<HttpResponse>;

async function readRequestBody(incoming: IncomingMessage): Promise<Buffer> {
  // Joining the parts of a backup would take twice its size in memory, and block all other calls.
  const declaredBytes = Number(incoming.headers["content-length"]);
  const whole = declaredBytes <= maxRequestBodyBytes ? Buffer.alloc(declaredBytes) : undefined;
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of incoming) {
    const bytes = part as Buffer;
    length += bytes.length;
    if (length > maxRequestBodyBytes)
      throw new Error(`a request's body is larger than ${maxRequestBodyBytes} bytes`);
    if (whole === undefined) parts.push(bytes);
    else whole.set(bytes, length - bytes.length);
  }
  return whole ?? Buffer.concat(parts);
}

async function serveHttpRequest(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  fromMachine: boolean,
  handler: HttpRequestHandler,
  faultHooks: RequestFaultHooks | undefined,
): Promise<void> {
  const forwarded = String(incoming.headers["x-forwarded-for"] ?? "")
    .split(",")
    .at(-1)
    ?.trim();
  if (fromMachine && faultHooks?.shouldStall(incoming) === true) {
    faultHooks.stall(incoming, forwarded ?? "");
    return;
  }
  const vpc = incoming.headers["x-lab-vpc"];
  const response = await handler({
    method: incoming.method ?? "GET",
    // Clients that use the lab's API as an HTTP proxy send absolute URLs.
    target: (incoming.url ?? "/").replace(/^http:\/\/[^/]+/, ""),
    headers: incoming.headers,
    body: await readRequestBody(incoming),
    fromMachine,
    // Trust the source address and VPC headers only on the router's own socket.
    ...(fromMachine && forwarded !== undefined && forwarded !== ""
      ? { sourceAddress: forwarded }
      : {}),
    ...(fromMachine && typeof vpc === "string" ? { sourceVpc: vpc } : {}),
  });
  if (faultHooks?.shouldDropResponse(incoming, response.status) === true) {
    outgoing.destroy();
    return;
  }
  const headers: Record<string, string | string[]> = { ...response.headers };
  if (response.stream !== undefined) {
    outgoing.writeHead(response.status, headers);
    await pipeline(response.stream, outgoing);
    return;
  }
  if (incoming.method !== "HEAD") headers["content-length"] = String(response.body.length);
  outgoing.writeHead(response.status, headers);
  outgoing.end(response.body);
}

function isClientDisconnect(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  return code === "ERR_STREAM_PREMATURE_CLOSE" || code === "ECONNRESET" || code === "EPIPE";
}

/** Where to listen: a loopback port for the host, or a unix socket for the machines' router. */
export type ListenAddress = { readonly port: number } | { readonly socket: string };

/** Starts an HTTP server on a port or unix socket. A socket left by a crash is replaced. */
export async function startHttpServer(
  address: ListenAddress,
  handler: HttpRequestHandler,
  log: (line: string) => void,
  faultHooks?: RequestFaultHooks,
): Promise<Server> {
  const fromMachine = "socket" in address;
  const server = createServer((incoming, outgoing) => {
    serveHttpRequest(incoming, outgoing, fromMachine, handler, faultHooks).catch(
      (error: unknown) => {
        // A client that disconnects during a download is not a server error.
        if (isClientDisconnect(error)) return;
        log(`server: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
        if (!outgoing.headersSent) outgoing.writeHead(500);
        outgoing.end();
      },
    );
  });
  server.keepAliveTimeout = 60_000;
  if (fromMachine) rmSync(address.socket, { force: true });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    const ready = (): void => {
      server.removeListener("error", reject);
      resolve();
    };
    if (fromMachine) server.listen(address.socket, ready);
    else server.listen(address.port, "127.0.0.1", ready);
  });
  // Make the socket world-writable, so that the router's proxy need not run as root.
  if (fromMachine) chmodSync(address.socket, 0o666);
  return server;
}

/** Stops a server at once, and closes its open connections. */
export async function closeHttpServer(server: Server): Promise<void> {
  server.closeAllConnections();
  await new Promise<void>((resolve) => {
    server.close(() => {
      resolve();
    });
  });
}
