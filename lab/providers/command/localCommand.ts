/** Implements the command provider's local.Command resource. */

import { execa } from "execa";

import type { ResourceCallContext } from "../shared/provider.ts";
import {
  anyValueField,
  booleanField,
  listField,
  mapField,
  stringField,
  type TypedInputs,
} from "../shared/schema.ts";
import { defineResourceType, generateCommandId, type CommandResourceType } from "./resource.ts";

const localCommandFields = {
  interpreter: listField(stringField()),
  dir: stringField(),
  create: stringField(),
  update: stringField(),
  triggers: listField(anyValueField(), { replaces: true }),
  environment: mapField(stringField()),
  stdin: stringField(),
  addPreviousOutputInEnv: booleanField(),
} as const;

type LocalCommandInputs = TypedInputs<typeof localCommandFields>;

/** Runs a program on the Pulumi host, which inherits the environment. `delete` is not supported. */
export const localCommandResource: CommandResourceType = defineResourceType({
  type: "command:local:Command",
  fields: localCommandFields,
  computed: ["stdout", "stderr"],
  previewId: generateCommandId,
  defaults: { addPreviousOutputInEnv: true },
  create: async (inputs, context) => ({
    id: generateCommandId(context),
    outputs: await runLocalCommand(inputs, inputs.create, context),
  }),
  update: ({ news }, context) => runLocalCommand(news, news.update ?? news.create, context),
});

async function runLocalCommand(
  inputs: LocalCommandInputs,
  command: string | undefined,
  context: ResourceCallContext,
) {
  if (command === undefined) return { stdout: "", stderr: "" };
  if (inputs.addPreviousOutputInEnv !== false) {
    throw new Error("addPreviousOutputInEnv: the lab passes no earlier output on; set it to false");
  }
  const [program = "/bin/sh", ...args] = inputs.interpreter ?? ["/bin/sh", "-c"];
  const { exitCode, stdout, stderr, all } = await execa(program, [...args, command], {
    env: inputs.environment ?? {},
    input: inputs.stdin ?? "",
    cancelSignal: context.signal,
    reject: false,
    all: true,
    ...(inputs.dir === undefined ? {} : { cwd: inputs.dir }),
  });
  if (exitCode !== 0) {
    throw new Error(`exit status ${exitCode}: running ${JSON.stringify(command)}:\n${all}`);
  }
  return { stdout, stderr };
}
