/** Runs one test file for each message of its parent, and answers whether it passed. Jest starts only once. */

import { getEachMessage, sendMessage } from "execa";
import { runCLI } from "jest";
import { z } from "zod";

import config from "../../../jest.config.js";

const settings = JSON.stringify({
  ...config.projects[0],
  setupFilesAfterEnv: ["<rootDir>/scripts/build/mutants/setup.ts"],
  cacheDirectory: "<rootDir>/cache",
  reporters: [],
  testTimeout: config.testTimeout,
});

for await (const file of getEachMessage()) {
  const options = { config: settings, runInBand: true, runTestsByPath: true, watchman: false };
  const { results } = await runCLI({ $0: "jest", _: [z.string().parse(file)], ...options }, ["."]);
  await sendMessage(results.success);
}
