/** Runs one test file for each message of its parent, and answers whether it passed. Jest starts only once. */

import { getEachMessage, sendMessage } from "execa";
import { runCLI } from "jest";
import { z } from "zod";

const options = {
  $0: "jest",
  runInBand: true,
  runTestsByPath: true,
  watchman: false,
  setupFilesAfterEnv: ["<rootDir>/scripts/build/mutants/setup.ts"],
  cacheDirectory: "cache",
};

for await (const file of getEachMessage()) {
  const { results } = await runCLI({ ...options, _: [z.string().parse(file)] }, [process.cwd()]);
  await sendMessage(results.success);
}
