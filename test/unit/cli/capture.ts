/** Captures the output of a command that runs in the test's process. */

import { mock } from "node:test";

/** Runs a command, and returns its exit code or error, and all that it wrote. */
export async function capture(command: () => Promise<number>) {
  let text = "";
  const mocks = [process.stdout, process.stderr].map((stream) => {
    const write = stream.write.bind(stream);
    // The test runner reports through the same stream, in buffers.
    return mock.method(stream, "write", (chunk: string | Buffer) =>
      typeof chunk === "string" ? Boolean((text += chunk)) : write(chunk),
    );
  });
  const result = await command().catch((error: unknown) => error);
  for (const each of mocks) each.mock.restore();
  return { result, text };
}
