/**
 * Mocks that record everything a program registers, its options included, and that refuse what they
 * do not know: a resource type or an invoke without an entry here fails the test instead of getting
 * an answer that AWS might not give.
 */

import * as pulumi from "@pulumi/pulumi";
import { MockMonitor, type MockResourceArgs } from "@pulumi/pulumi/runtime/mocks.js";

// The SDK takes a stack trace of every promise, to name those that are left when the process ends.
// That is half of a cluster's time here.
Object.assign(jest.requireActual<object>("@pulumi/pulumi/runtime/debuggable.js"), {
  debuggablePromise: (promise: unknown) => promise,
});

// It also takes one of every resource, for the engine, and Jest would source-map all of its frames.
Object.assign(jest.requireActual<object>("@pulumi/pulumi/runtime/stackTrace.js"), {
  getStackTrace: () => [],
});

/** One registration. */
export interface RecordedResource {
  readonly type: string;
  readonly name: string;
  readonly custom: boolean;
  readonly inputs: Readonly<Record<string, unknown>>;
  /** Inputs that were sent as secrets, by their path. */
  readonly secretInputs: readonly string[];
  readonly parent: string;
  /** Logical names of what it depends on. */
  readonly dependencies: readonly string[];
  /** The same with their types: `aws:autoscaling/group:Group etcd-m1`. */
  readonly typedDependencies: readonly string[];
  readonly ignoreChanges: readonly string[];
  readonly deleteBeforeReplace: boolean;
  readonly replaceOnChanges: readonly string[];
  readonly retainOnDelete: boolean;
  readonly protect: boolean;
}

/** One invoke. */
export interface RecordedCall {
  readonly token: string;
  readonly inputs: Readonly<Record<string, unknown>>;
}

/** What a program did. */
export interface Recording<T> {
  readonly result: T;
  readonly resources: readonly RecordedResource[];
  readonly calls: readonly RecordedCall[];
  /** The one resource of a type and name; it is an error if there is none. */
  find(type: string, name: string): RecordedResource;
  /** All resources of a type. */
  all(type: string): RecordedResource[];
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Outputs that AWS would make up, by type; `id` among them if its form matters. A type that is
 * missing here is refused.
 */
export type Outputs = Readonly<Record<string, (name: string, inputs: Fields) => Fields>>;

/** Answers to invokes by token. */
export type Answers = Readonly<Record<string, (inputs: Fields) => Fields>>;

const secretSignature = "4dabf18193072939515e22adb298388d";
const secretMark = "1b47061264138c4ac30d75fd1eb44270";

function listSecretPaths(value: unknown, path: string): string[] {
  if (typeof value !== "object" || value === null) {
    return [];
  }
  if ((value as Record<string, unknown>)[secretSignature] === secretMark) {
    return [path];
  }
  return Object.entries(value).flatMap(([key, item]) =>
    listSecretPaths(item, path === "" ? key : `${path}.${key}`),
  );
}

/** The part of a registration request that the mocks do not hand on. */
interface Request {
  getType(): string;
  getName(): string;
  getCustom(): boolean;
  getObject(): { toJavaScript(): Fields };
  getParent(): string;
  getDependenciesList(): string[];
  getIgnorechangesList(): string[];
  getDeletebeforereplace(): boolean;
  getReplaceonchangesList(): string[];
  getRetainondelete(): boolean;
  getProtect(): boolean;
}

/** Last part of a URN: the logical name. */
function parseUrnName(urn: string): string {
  return urn.split("::").at(-1) ?? "";
}

/**
 * Runs a program against the mocks and returns what it registered. Rejects when it, or any of its
 * resources, fails. `remembered` are the outputs that components registered in the last run, by
 * type.
 */
export async function record<T>(
  build: () => T,
  outputs: Outputs,
  answers: Answers,
  remembered: Readonly<Record<string, Fields>> = {},
): Promise<Recording<T>> {
  const resources: RecordedResource[] = [];
  const calls: RecordedCall[] = [];
  const failures: unknown[] = [];
  const refuse = (message: string): never => {
    const error = new Error(message);
    failures.push(error);
    throw error;
  };
  await pulumi.runtime.setMocks(
    {
      newResource: ({ type, name, inputs, custom }: MockResourceArgs) => {
        const fields = inputs as Fields;
        if (custom !== true) {
          return { id: undefined, state: remembered[type] ?? {} };
        }
        const make = outputs[type] ?? refuse(`no mock for the resource type ${type} (${name})`);
        const { id = `${name}-id`, ...made } = make(name, fields);
        return { id: String(id), state: { ...fields, ...made } };
      },
      call: ({ token, inputs }) => {
        const fields = inputs as Fields;
        calls.push({ token, inputs: fields });
        const answer = answers[token] ?? refuse(`no mock for the invoke ${token}`);
        return answer(fields);
      },
    },
    "etcd-cluster",
    "test",
    false,
  );
  const original = Object.getOwnPropertyDescriptor(MockMonitor.prototype, "registerResource")
    ?.value as (this: MockMonitor, request: Request, callback: unknown) => Promise<void>;
  MockMonitor.prototype.registerResource = async function (request: Request, callback: unknown) {
    const raw = request.getObject().toJavaScript();
    resources.push({
      type: request.getType(),
      name: request.getName(),
      custom: request.getCustom(),
      inputs: unwrapSecrets(raw) as Fields,
      secretInputs: listSecretPaths(raw, ""),
      parent: parseUrnName(request.getParent()),
      dependencies: request.getDependenciesList().map(parseUrnName),
      typedDependencies: request
        .getDependenciesList()
        .map((urn) => `${urn.split("::").at(-2)?.split("$").at(-1) ?? ""} ${parseUrnName(urn)}`),
      ignoreChanges: request.getIgnorechangesList(),
      deleteBeforeReplace: request.getDeletebeforereplace(),
      replaceOnChanges: request.getReplaceonchangesList(),
      retainOnDelete: request.getRetainondelete(),
      protect: request.getProtect(),
    });
    await original.call(this, request, callback);
  };
  const registerOutputs = Object.getOwnPropertyDescriptor(
    MockMonitor.prototype,
    "registerResourceOutputs",
  );
  // Keeps the last run's outputs from being overwritten.
  MockMonitor.prototype.registerResourceOutputs = (_request: unknown, callback: unknown) => {
    (callback as (error: null, answer: object) => void)(null, {});
  };
  try {
    const result = build();
    await (pulumi.runtime as unknown as { waitForRPCs(): Promise<void> }).waitForRPCs();
    if (failures.length > 0) {
      throw failures[0];
    }
    return {
      result,
      resources,
      calls,
      find: (type, name) => {
        const found = resources.filter((each) => each.type === type && each.name === name);
        if (found.length !== 1 || found[0] === undefined) {
          throw new Error(`${found.length} resources ${type} ${name}`);
        }
        return found[0];
      },
      all: (type) => resources.filter((each) => each.type === type),
    };
  } finally {
    MockMonitor.prototype.registerResource = original;
    Object.defineProperty(MockMonitor.prototype, "registerResourceOutputs", registerOutputs ?? {});
  }
}

/** Values without the marks of secrets. */
function unwrapSecrets(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(unwrapSecrets);
  }
  if (typeof value !== "object" || value === null) {
    return value;
  }
  const fields = value as Record<string, unknown>;
  if (fields[secretSignature] === secretMark) {
    return unwrapSecrets(fields["value"]);
  }
  return Object.fromEntries(
    Object.entries(fields).map(([key, item]) => [key, unwrapSecrets(item)]),
  );
}

/** The value of an output, and whether it is a secret. */
export async function resolve<T>(output: pulumi.Output<T>): Promise<{ value: T; secret: boolean }> {
  const value = await new Promise<T>((done) => {
    output.apply((each) => {
      done(each);
    });
  });
  return { value, secret: await pulumi.isSecret(output) };
}
