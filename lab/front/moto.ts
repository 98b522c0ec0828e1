/** Starts moto and passes calls on to it. */

import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { openSync, closeSync } from "node:fs";
import { Agent, request as httpRequest, type OutgoingHttpHeaders } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { setTimeout as sleep } from "node:timers/promises";
import { protocolByService, type HttpResponse, type AwsApiCall } from "./call.ts";
import { parseS3Request } from "./s3Operation.ts";
import { splitPathAndQuery } from "./signature.ts";

const resolveSiblingPath = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** Request headers of the connection or the caller's signature, which are not forwarded to moto. */
const unforwardedRequestHeaders = new Set([
  "authorization",
  "connection",
  "content-length",
  "expect",
  "host",
  "transfer-encoding",
  "x-amz-security-token",
  "x-forwarded-for",
  "x-forwarded-proto",
  "x-lab-vpc",
]);

/** Connection-level headers of moto's responses, which are not returned to the caller. */
const unforwardedResponseHeaders = new Set(["connection", "server", "transfer-encoding"]);

/** A running moto server, which stores the lab's AWS resources. */
export class MotoServer {
  readonly port: number;
  private readonly child: ChildProcess | undefined;
  private readonly agent = new Agent({ keepAlive: true, maxSockets: 32 });

  constructor(port: number, child?: ChildProcess) {
    this.port = port;
    this.child = child;
  }

  /** Starts moto with its output in a log file, and waits until it responds. */
  static async start(options: {
    /** The folder for PYTHONPATH; absent if the interpreter finds moto by itself. */
    readonly site?: string;
    readonly python?: string;
    readonly port: number;
    readonly logFile: string;
  }): Promise<MotoServer> {
    await assertPortFree(options.port);
    const log = openSync(options.logFile, "a");
    const child = spawn(
      options.python ?? "python3",
      [resolveSiblingPath("./moto/server.py"), "-H", "127.0.0.1", "-p", String(options.port)],
      {
        stdio: ["ignore", log, log],
        env: {
          PATH: process.env["PATH"],
          MOTO_AMIS_PATH: resolveSiblingPath("./moto/images.json"),
          MOTO_ENABLE_AMI_VALIDATION: "true",
          MOTO_EC2_ENABLE_INSTANCE_TYPE_VALIDATION: "true",
          MOTO_ENABLE_KEYPAIR_VALIDATION: "true",
          // Larger objects go to files. By default, the whole log archive would stay in memory.
          MOTO_S3_DEFAULT_KEY_BUFFER_SIZE: String(2 ** 20),
          PYTHONDONTWRITEBYTECODE: "1",
          PYTHONUNBUFFERED: "1",
          ...(options.site === undefined ? {} : { PYTHONPATH: options.site }),
        },
      },
    );
    closeSync(log);
    const moto = new MotoServer(options.port, child);
    const failed = new Promise<Error>((resolve) => {
      child.once("error", resolve);
      child.once("exit", (code) => {
        resolve(new Error(`moto ended with ${code ?? "a signal"}; see ${options.logFile}`));
      });
    });
    const deadline = Date.now() + 60_000;
    for (;;) {
      const outcome = await Promise.race([moto.isResponding(), failed]);
      if (outcome instanceof Error) throw outcome;
      if (outcome) return moto;
      if (Date.now() > deadline) {
        await moto.stop();
        throw new Error(
          `moto did not answer on port ${options.port} within 60 s; see ${options.logFile}`,
        );
      }
      await sleep(100);
    }
  }

  /** moto's process id, if this object started the process. */
  get pid(): number | undefined {
    return this.child?.pid;
  }

  /** Runs a callback if moto exits unexpectedly. */
  onExit(listener: (code: number | null) => void): void {
    this.child?.once("exit", listener);
  }

  /** Stops moto and waits for it to exit. */
  async stop(): Promise<void> {
    this.agent.destroy();
    const { child } = this;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    child.removeAllListeners("exit");
    const ended = new Promise<void>((resolve) => {
      child.once("exit", () => {
        resolve();
      });
    });
    // moto has nothing to save, and Python takes long to free its objects one by one.
    child.kill("SIGKILL");
    await ended;
  }

  /** Forwards a call to moto. Parameters are re-encoded only if a rule has changed them. */
  async forward(call: AwsApiCall, changed: boolean): Promise<HttpResponse> {
    const { request, service, region } = call;
    const headers: OutgoingHttpHeaders = {};
    for (const [name, value] of Object.entries(request.headers)) {
      if (!unforwardedRequestHeaders.has(name) && value !== undefined) headers[name] = value;
    }
    let body = request.body;
    if (changed) {
      if (protocolByService[service] !== "ec2")
        throw new Error(`parameters of ${service} calls cannot be changed`);
      body = Buffer.from(new URLSearchParams(call.params.entries()).toString());
    }
    headers["host"] = `127.0.0.1:${this.port}`;
    headers["content-length"] = body.length;
    headers["authorization"] =
      `AWS4-HMAC-SHA256 Credential=LABADMIN00000000000/20260101/${region}/${service}/aws4_request, SignedHeaders=host, Signature=0`;
    const target = service === "s3" ? parseS3Request(request).pathStyleTarget : request.target;
    // Stream downloads: artifacts are tens of megabytes, and all machines fetch them at once.
    const streamed = service === "s3" && call.operation === "GetObject";
    return this.send(request.method, stripPresignParams(target), headers, body, streamed);
  }

  private async isResponding(): Promise<boolean> {
    try {
      return (await this.send("GET", "/moto-api/data.json", {}, Buffer.alloc(0))).status === 200;
    } catch {
      return false;
    }
  }

  private send(
    method: string,
    path: string,
    headers: OutgoingHttpHeaders,
    body: Buffer,
    streamed = false,
  ): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      const outgoing = httpRequest(
        { host: "127.0.0.1", port: this.port, method, path, headers, agent: this.agent },
        (response) => {
          const kept: Record<string, string | string[]> = {};
          for (const [name, value] of Object.entries(response.headers)) {
            if (value !== undefined && !unforwardedResponseHeaders.has(name)) kept[name] = value;
          }
          const answer = { status: response.statusCode ?? 500, headers: kept };
          if (streamed && answer.status < 400) {
            resolve({ ...answer, body: Buffer.alloc(0), stream: response });
            return;
          }
          const parts: Buffer[] = [];
          response.on("data", (part: Buffer) => parts.push(part));
          response.on("error", reject);
          response.on("end", () => {
            resolve({ ...answer, body: Buffer.concat(parts) });
          });
        },
      );
      outgoing.on("error", reject);
      outgoing.end(body);
    });
  }
}

/** Finds AWS's API models in botocore, which is installed with moto. */
export function findBotocoreModels(python: {
  readonly interpreter?: string;
  readonly site?: string;
}): string {
  if (python.site !== undefined) return join(python.site, "botocore", "data");
  const script = "import botocore; print(botocore.BOTOCORE_ROOT)";
  const root = execFileSync(python.interpreter ?? "python3", ["-c", script], { encoding: "utf8" });
  return join(root.trim(), "data");
}

/** Fail if the port is taken, or another lab's moto would respond in place of ours. */
async function assertPortFree(port: number): Promise<void> {
  const probe = createServer();
  await new Promise<void>((resolve, reject) => {
    probe.once("error", reject);
    probe.listen(port, "127.0.0.1", resolve);
  });
  await new Promise((resolve) => probe.close(resolve));
}

function stripPresignParams(target: string): string {
  const { path, query } = splitPathAndQuery(target);
  const kept = query.split("&").filter((pair) => pair !== "" && !/^X-Amz-/.test(pair));
  return kept.length === 0 ? path : `${path}?${kept.join("&")}`;
}
