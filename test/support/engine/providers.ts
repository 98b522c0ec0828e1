/** Stand-ins for the aws, tls and command providers, which act on a `World`. */

import { randomBytes } from "node:crypto";

import { diffInputs, listChangedArguments } from "../../../lab/providers/shared/diff.ts";
import { ProviderUserError } from "../../../lab/providers/shared/errors.ts";
import type {
  LabProvider,
  ResourceCallContext,
  StoredResource,
} from "../../../lab/providers/shared/provider.ts";
import {
  markSecretsInMap,
  unknownValue,
  unwrapSecretsInMap,
  type PropertyMap,
} from "../../../lab/providers/shared/value.ts";
import { outputs as mockOutputs } from "../awsMocks.ts";
import {
  answerInvoke,
  bootMachine,
  groupType,
  parseMemberName,
  runCommand,
  volumeType,
  type Fields,
  type World,
} from "./world.ts";
import { awsProviderDefinition } from "../../../lab/providers/aws/definition.ts";

/** A change that Pulumi asked a provider for. Previews make none. */
export interface Operation {
  readonly kind: "create" | "update" | "delete";
  readonly type: string;
  readonly name: string;
  readonly inputs: Fields;
  /** The text of the command that it runs, if any. */
  readonly command: string | undefined;
  failed: boolean;
}

/** Calls `apply` to let the operation take effect, or rejects. */
export type Perform = (
  operation: Operation,
  apply: () => void,
  cancelled: AbortSignal,
) => Promise<void>;

/** By the last word of the type. Any change replaces a resource of the tls provider. */
const replacingArguments: Readonly<Record<string, readonly string[]>> = {
  Command: ["triggers"],
  BucketObjectv2: ["bucket", "key"],
  Bucket: ["bucket"],
  Instance: ["ami", "keyName", "subnetId", "userData", "userDataBase64"],
  KeyPair: ["keyName", "publicKey"],
  NetworkInterface: ["subnetId"],
  RolePolicyAttachment: ["role", "policyArn"],
  Subnet: ["vpcId", "cidrBlock", "availabilityZone"],
  Volume: ["availabilityZone", "encrypted", "kmsKeyId"],
  Vpc: ["cidrBlock"],
};

function createId({ type, name }: ResourceCallContext, inputs: Fields): string {
  if (type.endsWith(":BucketObjectv2")) return String(inputs["key"]);
  if (type.endsWith(":Parameter")) return String(inputs["name"]);
  return `${type === volumeType ? "vol" : name}-${randomBytes(9).toString("hex").slice(1)}`;
}

function computeOutputs({ type, name }: ResourceCallContext, id: string, inputs: Fields): Fields {
  // Keys and certificates encode their id, so that one that is created again is another one.
  const made = { ...mockOutputs[type]?.(type.startsWith("tls:") ? id : name, inputs) };
  delete made["id"];
  if ("validityEndTime" in made) {
    const end = Date.now() + Number(inputs["validityPeriodHours"]) * 3_600_000;
    made["validityEndTime"] = new Date(end).toISOString();
  }
  return made;
}

function describeOperation(
  kind: Operation["kind"],
  { type, name }: ResourceCallContext,
  inputs: Fields,
): Operation {
  const command = inputs[kind] ?? (kind === "update" ? inputs["create"] : undefined);
  return { kind, type, name, inputs, command: command as string | undefined, failed: false };
}

export function createStandIn(
  provider: string,
  version: string,
  world: World,
  perform: Perform,
): LabProvider {
  async function write(
    context: ResourceCallContext,
    inputs: PropertyMap,
    preview: boolean,
    old?: StoredResource,
  ): Promise<StoredResource> {
    const { type, name, signal } = context;
    const plain = unwrapSecretsInMap(inputs);
    const id = old?.id ?? createId(context, plain);
    const computed = computeOutputs(context, id, plain);
    if (old && "latestVersion" in computed) {
      computed["latestVersion"] = preview ? unknownValue : Number(old.outputs["latestVersion"]) + 1;
    }
    if (preview && (!old || provider === "command")) {
      for (const key of Object.keys(computed)) computed[key] = unknownValue;
    }
    const fields = { ...plain, ...computed };
    const outputs = markSecretsInMap(fields as PropertyMap, inputs);
    // The real command provider returns a random id in a preview too.
    if (preview) return { id: provider === "command" ? id : "", inputs, outputs };
    const operation = describeOperation(old ? "update" : "create", context, plain);
    const apply = () => {
      if (provider === "aws") {
        if (old && !world.resources.has(id)) throw new Error(`${id} does not exist`);
        world.resources.set(id, { type, name, fields });
      }
      if (type === groupType && !old) bootMachine(world, parseMemberName(name) ?? "");
      runCommand(world, name, operation.command ?? "");
    };
    await perform(operation, apply, signal);
    return { id, inputs, outputs };
  }
  return {
    name: provider,
    version,
    config: provider === "aws" ? awsProviderDefinition.config : {},
    configure: () => Promise.resolve(),
    check: (_context, _olds, inputs) => Promise.resolve({ inputs, problems: [] }),
    diff({ type }, stored, { inputs }) {
      const replacing = replacingArguments[type.split(":")[2] ?? ""] ?? ["name"];
      const changes = diffInputs({}, stored.inputs, inputs).map((change) => ({
        ...change,
        replaces: provider === "tls" || replacing.includes(listChangedArguments([change]).join()),
      }));
      const replaces = listChangedArguments(changes.filter((change) => change.replaces));
      const changed = changes.length > 0;
      return Promise.resolve({ changed, changes, replaces, deleteBeforeReplace: false });
    },
    create: write,
    update: async (context, stored, { inputs }, preview) =>
      (await write(context, inputs, preview, stored)).outputs,
    read(context, stored) {
      if (provider !== "aws") return Promise.resolve(stored);
      const fields = world.resources.get(stored.id)?.fields as PropertyMap | undefined;
      if (fields === undefined) return Promise.resolve(undefined);
      // A copy of the world has lost the class of an object's asset.
      const { source } = stored.inputs;
      const outputs = markSecretsInMap({ ...fields, ...(source ? { source } : {}) }, stored.inputs);
      const computed = computeOutputs(context, stored.id, fields);
      const inputs = Object.entries(outputs).filter(
        ([key]) => key in stored.inputs || !(key in computed),
      );
      return Promise.resolve({ id: stored.id, inputs: Object.fromEntries(inputs), outputs });
    },
    delete(context, { id, inputs }) {
      const operation = describeOperation("delete", context, unwrapSecretsInMap(inputs));
      const apply = () => {
        runCommand(world, context.name, operation.command ?? "");
        world.resources.delete(id);
        if (context.type === groupType) world.applied.delete(parseMemberName(context.name) ?? "");
      };
      return perform(operation, apply, context.signal);
    },
    invoke(token, args) {
      const answer = answerInvoke(world, token, unwrapSecretsInMap(args));
      if (answer === undefined) throw new ProviderUserError(`${token}: couldn't find resource`);
      return Promise.resolve(answer as PropertyMap);
    },
    stop: () => undefined,
  };
}
