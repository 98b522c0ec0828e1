/** A `command` plugin that runs nothing. */

import { randomUUID } from "node:crypto";

import { commandProvider } from "../../../lab/providers/command/provider.ts";
import { runProviderPlugin } from "../../../lab/providers/shared/main.ts";
import { mockVerify } from "../awsMocks.ts";

await runProviderPlugin({
  ...commandProvider,
  async create(context, inputs, preview) {
    if (preview) return commandProvider.create(context, inputs, preview);
    const stdout = mockVerify(/m\d/.exec(context.name)?.[0] ?? "");
    return { id: randomUUID(), inputs, outputs: { ...inputs, stdout } };
  },
  update: (_context, { outputs }, { inputs }) => Promise.resolve({ ...outputs, ...inputs }),
  delete: () => Promise.resolve(),
});
