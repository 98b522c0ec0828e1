/** Lists the resource types of the lab's command provider. */

import commandPackage from "@pulumi/command/package.json" with { type: "json" };

import type { ProviderDefinition } from "../shared/resource.ts";
import { copyToRemote } from "./copyToRemote.ts";
import { localCommand } from "./localCommand.ts";
import { remoteCommand } from "./remoteCommand.ts";

/** The stand-in for @pulumi/command: real SSH, with the real provider's semantics and weaknesses. */
export const command: ProviderDefinition<undefined> = {
  name: "command",
  version: commandPackage.version,
  config: {},
  configure: () => undefined,
  resources: [localCommand, remoteCommand, copyToRemote],
  invokes: [],
};
