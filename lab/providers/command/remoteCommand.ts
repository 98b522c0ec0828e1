/** Implements the command provider's remote.Command resource. */

import type { ResourceCallContext } from "../shared/provider.ts";
import type { InputProblem } from "../shared/schema.ts";
import type { PropertyMap } from "../shared/value.ts";
import { remoteCommandFields, type RemoteCommandInputs } from "./arguments.ts";
import { defineResourceType, generateCommandId, type CommandResourceType } from "./resource.ts";
import { runRemoteCommand, type RemoteCommandOutput, type CommandReporter } from "./run.ts";

const loggingModes = ["stdout", "stderr", "stdoutAndStderr", "none"];

/** Runs commands over SSH when the resource is created, updated or deleted. */
export const remoteCommandResource: CommandResourceType = defineResourceType({
  type: "command:remote:Command",
  fields: remoteCommandFields,
  computed: ["stdout", "stderr"],
  previewId: generateCommandId,
  defaults: { addPreviousOutputInEnv: true },
  validate: validateLoggingMode,
  create: async (inputs, context) => {
    const outputs = await runCommandIfSet(inputs, inputs.create, undefined, context);
    return { id: generateCommandId(context), outputs: { ...outputs } };
  },
  update: async ({ news, state }, context) => {
    const previous = readStoredOutput(state);
    const outputs = await runCommandIfSet(news, news.update ?? news.create, previous, context);
    return { ...outputs };
  },
  delete: async (state, context) => {
    // Delete uses the connection stored in the state, not the one in the current program.
    const inputs = state as unknown as RemoteCommandInputs;
    await runCommandIfSet(inputs, inputs.delete, readStoredOutput(state), context);
  },
});

async function runCommandIfSet(
  inputs: RemoteCommandInputs,
  command: string | undefined,
  previous: RemoteCommandOutput | undefined,
  context: ResourceCallContext,
): Promise<RemoteCommandOutput> {
  if (command === undefined) {
    return previous ?? { stdout: "", stderr: "" };
  }
  const reporter: CommandReporter = {
    signal: context.signal,
    progress: (line) => {
      context.progress(line);
    },
    log: (severity, line) => {
      context.log(severity, line);
    },
  };
  return runRemoteCommand(inputs, command, previous, reporter);
}

function readStoredOutput(state: PropertyMap): RemoteCommandOutput {
  const text = (value: unknown) => (typeof value === "string" ? value : "");
  return { stdout: text(state["stdout"]), stderr: text(state["stderr"]) };
}

function validateLoggingMode(inputs: PropertyMap): InputProblem[] {
  const logging = inputs["logging"];
  return typeof logging === "string" && !loggingModes.includes(logging)
    ? [{ path: "logging", reason: `logging must be one of ${loggingModes.join(", ")}` }]
    : [];
}
