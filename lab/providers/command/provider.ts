/** The life cycle of the command provider's resources. */

import commandPackage from "@pulumi/command/package.json" with { type: "json" };

import { listChangedArguments, diffInputs } from "../shared/diff.ts";
import { ProviderUserError } from "../shared/errors.ts";
import type { ResourceCallContext, LabProvider } from "../shared/provider.ts";
import { checkInputs } from "../shared/schema.ts";
import {
  markSecretsInMap,
  unwrapSecretsInMap,
  unknownValue,
  type PropertyMap,
} from "../shared/value.ts";
import { copyToRemoteResource } from "./copyToRemote.ts";
import { localCommandResource } from "./localCommand.ts";
import { remoteCommandResource } from "./remoteCommand.ts";
import type { CommandResourceType } from "./resource.ts";

function findResourceType({ type, name }: ResourceCallContext): CommandResourceType {
  const resource = [localCommandResource, remoteCommandResource, copyToRemoteResource].find(
    (each) => each.type === type,
  );
  if (resource !== undefined) return resource;
  throw new ProviderUserError(
    `resource type ${type} (${name}) is not known to the lab's provider command`,
  );
}

function buildUnknownOutputs({ computed }: CommandResourceType): PropertyMap {
  return Object.fromEntries(computed.map((key) => [key, unknownValue]));
}

/**
 * Replaces @pulumi/command in the lab: real SSH, with the official provider's behaviour and flaws.
 */
export const commandProvider: LabProvider = {
  name: "command",
  version: commandPackage.version,
  config: {},
  configure: () => Promise.resolve(),
  check(context, _olds, news) {
    const resource = findResourceType(context);
    const { values, problems } = checkInputs(resource.type, resource.fields, news);
    const inputs = { ...resource.defaults, ...values };
    const more = problems.length > 0 ? [] : (resource.validate?.(unwrapSecretsInMap(inputs)) ?? []);
    return Promise.resolve({ inputs, problems: [...problems, ...more] });
  },
  // The engine has already applied `ignoreChanges` to the arguments.
  diff(context, stored, { inputs }) {
    const changes = diffInputs(findResourceType(context).fields, stored.inputs, inputs);
    const replaces = listChangedArguments(changes.filter((change) => change.replaces));
    const changed = changes.length > 0;
    return Promise.resolve({ changed, changes, replaces, deleteBeforeReplace: false });
  },
  async create(context, inputs, preview) {
    const resource = findResourceType(context);
    const plain = unwrapSecretsInMap(inputs);
    const { id, outputs } = preview
      ? { id: resource.previewId?.(context) ?? "", outputs: buildUnknownOutputs(resource) }
      : await resource.create(plain, context);
    return { id, inputs, outputs: markSecretsInMap({ ...plain, ...outputs }, inputs) };
  },
  read: (_context, stored) => Promise.resolve(stored),
  async update(context, stored, { inputs }, preview) {
    const resource = findResourceType(context);
    const [news, state] = [unwrapSecretsInMap(inputs), unwrapSecretsInMap(stored.outputs)];
    const changed = new Set(listChangedArguments(diffInputs(resource.fields, stored.inputs, news)));
    const outputs = preview
      ? buildUnknownOutputs(resource)
      : await resource.update({ news, state, changed }, context);
    return markSecretsInMap({ ...news, ...outputs }, inputs);
  },
  async delete(context, { outputs }) {
    await findResourceType(context).delete?.(unwrapSecretsInMap(outputs), context);
  },
  invoke: (token) =>
    Promise.reject(new ProviderUserError(`function ${token} is not known to the lab`)),
  stop: () => undefined,
};
