/** Starts a Terraform provider's process and calls it over gRPC. */

import { spawn, type ChildProcess } from "node:child_process";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

import type { Client } from "@grpc/grpc-js";
import { loadSync, type ServiceDefinition } from "@grpc/proto-loader";
import { decode, encode, ExtensionCodec } from "@msgpack/msgpack";

import { grpc } from "../shared/proto.ts";
import { UnknownValue, unknownValue } from "../shared/value.ts";
import type { TerraformObject } from "./types.ts";

/** A path into a Terraform value. Each step sets exactly one of its three fields. */
export interface TerraformAttributePath {
  readonly steps: readonly { attribute?: string; key?: string; index?: number }[];
}

/** An error (severity 1) or a warning from a Terraform provider. */
export interface TerraformDiagnostic {
  readonly severity: number;
  readonly summary?: string;
  readonly detail?: string;
  readonly path?: TerraformAttributePath;
}

/** A block in a Terraform provider's schema. Attribute types are encoded as JSON. */
export interface TerraformSchemaBlock {
  readonly attributes: readonly ({ name: string; type: Buffer } & Partial<
    Record<"required" | "optional" | "computed" | "sensitive", boolean>
  >)[];
  readonly blocks: readonly { name: string; block: TerraformSchemaBlock; nesting: number }[];
}

interface MsgpackValue {
  readonly msgpack?: Uint8Array;
}

/** A resource's Terraform state, with private data that only the provider reads. */
export interface TerraformInstanceState {
  readonly state?: MsgpackValue;
  readonly private?: Buffer;
}

interface TerraformConfigRequest {
  readonly type: string;
  readonly config: MsgpackValue;
}

interface ResourceChangeRequest extends TerraformConfigRequest {
  readonly prior: MsgpackValue;
  readonly next: MsgpackValue;
  readonly private?: Buffer | undefined;
}

type TerraformSchemasByType = Readonly<Record<string, { readonly block: TerraformSchemaBlock }>>;

/** The request and response types of each method in tfplugin5.proto. */
interface TerraformPluginMethods {
  GetSchema: [
    object,
    {
      provider: { block: TerraformSchemaBlock };
      resources: TerraformSchemasByType;
      dataSources: TerraformSchemasByType;
    },
  ];
  Configure: [TerraformConfigRequest, object];
  ValidateResourceTypeConfig: [TerraformConfigRequest, object];
  ValidateDataSourceConfig: [TerraformConfigRequest, object];
  /** `legacy` is set for resources of Terraform's older plugin SDK. */
  PlanResourceChange: [
    ResourceChangeRequest,
    TerraformInstanceState & { replace: readonly TerraformAttributePath[]; legacy?: boolean },
  ];
  ApplyResourceChange: [ResourceChangeRequest, TerraformInstanceState];
  ReadResource: [TerraformInstanceState & { type: string }, TerraformInstanceState];
  ImportResourceState: [
    { type: string; id: string },
    { instances: readonly TerraformInstanceState[] },
  ];
  ReadDataSource: [TerraformConfigRequest, TerraformInstanceState];
}

export type TerraformResponse<M extends keyof TerraformPluginMethods> =
  TerraformPluginMethods[M][1] & {
    readonly diagnostics: readonly TerraformDiagnostic[];
  };

/** In Terraform's msgpack, extension 0 is an unknown value and 12 is a partly known one. */
const unknownValueCodec = new ExtensionCodec();
for (const type of [0, 12]) {
  unknownValueCodec.register({
    type,
    encode: (value) => (type === 0 && value instanceof UnknownValue ? new Uint8Array(1) : null),
    decode: () => unknownValue,
  });
}

export function encodeTerraformObject(value: TerraformObject | null): MsgpackValue {
  return { msgpack: encode(value, { extensionCodec: unknownValueCodec }) };
}

/** Decodes the state in a provider's response. Null means that the resource does not exist. */
export function decodeTerraformState({ state }: TerraformInstanceState): TerraformObject | null {
  const bytes = state?.msgpack;
  return bytes === undefined
    ? null
    : (decode(bytes, { extensionCodec: unknownValueCodec }) as TerraformObject | null);
}

/** A provider inherits no shell variables, so that none can lead it to a real account. */
const basePluginEnvironment = {
  HOME: "/nonexistent",
  PATH: "/usr/bin:/bin",
  TMPDIR: tmpdir(),
  // Every Terraform provider expects this handshake cookie; it is not a secret.
  TF_PLUGIN_MAGIC_COOKIE: "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2",
  PLUGIN_PROTOCOL_VERSIONS: "5",
  CHECKPOINT_DISABLE: "1",
  // Collect garbage less often while the provider builds its schemas.
  GOGC: "400",
  // Turn logging off, or the provider formats every request and response for a log that is
  // discarded.
  TF_LOG_SDK: "OFF",
  TF_LOG_SDK_FRAMEWORK: "OFF",
  TF_LOG_SDK_HELPER_SCHEMA: "OFF",
  TF_LOG_SDK_MUX: "OFF",
  TF_LOG_SDK_PROTO: "OFF",
};

/** A running Terraform provider. */
export class TerraformPlugin {
  readonly #child: ChildProcess;
  readonly #client: Promise<Client>;
  readonly #service: ServiceDefinition;
  #stderr = "";

  /** Starts the provider's binary. It dies with this process, even after SIGKILL. */
  constructor(program: string, variables: Readonly<Record<string, string>>) {
    const child = spawn("setpriv", ["--pdeathsig", "KILL", program], {
      env: { ...basePluginEnvironment, ...variables },
      stdio: ["ignore", "pipe", "pipe"],
    });
    child.stderr.on("data", (data: Buffer) => {
      this.#stderr = (this.#stderr + data.toString()).slice(-8000);
    });
    this.#child = child;
    this.#client = new Promise<string>((resolve, reject) => {
      createInterface({ input: child.stdout }).once("line", resolve);
      child.once("error", reject).once("close", () => {
        reject(new Error(`${program} ended: ${this.#stderr}`));
      });
    }).then(connectToPluginSocket);
    const proto = join(import.meta.dirname, "tfplugin5.proto");
    const definitions = loadSync(proto, { longs: Number, arrays: true, objects: true });
    this.#service = definitions["tfplugin5.Provider"] as ServiceDefinition;
  }

  /** Calls a gRPC method. The provider reports its own errors in the response's diagnostics. */
  async call<M extends keyof TerraformPluginMethods>(
    method: M,
    request: TerraformPluginMethods[M][0],
  ): Promise<TerraformResponse<M>> {
    const client = await this.#client;
    const definition = this.#service[method];
    if (definition === undefined) throw new Error(`tfplugin5.proto has no method ${method}`);
    const { path, requestSerialize, responseDeserialize } = definition;
    return new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        (error, got) => {
          if (error === null) resolve(got as TerraformResponse<M>);
          else reject(new Error(`${method}: ${error.message}\n${this.#stderr}`));
        },
      );
    });
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }
}

/** Connects to the socket named in the provider's handshake line, `1|5|unix|<path>|grpc|`. */
async function connectToPluginSocket(handshake: string): Promise<Client> {
  const socket = handshake.split("|")[3] ?? "";
  const client = new grpc.Client(`unix:${socket}`, grpc.credentials.createInsecure(), {
    "grpc.enable_http_proxy": 0,
    "grpc.max_receive_message_length": -1,
    "grpc.client_idle_timeout_ms": 2 ** 31 - 1,
  });
  await promisify(client.waitForReady.bind(client))(Date.now() + 60_000);
  // Remove the socket file now, because Pulumi kills its plugins. The connection stays open.
  rmSync(socket);
  return client;
}
