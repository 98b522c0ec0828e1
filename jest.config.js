/** Jest's settings for the unit tests and the simulation. */

import { availableParallelism } from "node:os";
import { relative } from "node:path";
import { scaleDeadline } from "./test/support/deadline.ts";

// Jest would pass over the files of `node --test` without a word.
const nodeTestPaths = process.argv
  .slice(2)
  .map((argument) => relative(import.meta.dirname, argument))
  .filter((path) => /^test\/(unit\/cli|integration|e2e|bench)(\/|$)/.test(path));
if (nodeTestPaths.length > 0) {
  console.error(`These are not Jest's tests. Run: npm test -- ${nodeTestPaths.join(" ")}`);
  process.exit(1);
}

/** Types are checked once by tsc; here SWC only strips them, which keeps a run small and quick. */
const parser = { syntax: "typescript" };
const strip = { jsc: { target: "es2023", parser }, module: { type: "commonjs" } };

/** In the model, async functions become generators, which test/model/coroutines.ts runs step by step. */
const stepwise = {
  jsc: { externalHelpers: true, parser },
  env: { targets: { node: "24" }, include: ["transform-async-to-generator"] },
  module: { type: "commonjs", noInterop: true },
};

/** p-map is only an ES module, so Jest has to compile it. */
const transformIgnorePatterns = ["(?<!/node_modules/p-map/index)\\.js$"];

const simulated = "<rootDir>/test/model/simulated";

const testEnvironment = "<rootDir>/test/support/jestEnvironment.cjs";
const setupFilesAfterEnv = [
  "<rootDir>/test/support/jestCost.ts",
  "<rootDir>/test/support/jestLog.ts",
];

/** The pure functions, whose coverage is reported, and by folder. */
const pure = ["scripts/agent/decisions", "components/plan", "components/contract"];

export default {
  // Jest's default leaves one core idle, which is half of two.
  maxWorkers: Math.min(availableParallelism(), 8),
  // A worker with gigabytes of heap needs more than the default half second to exit.
  workerGracefulExitTimeout: scaleDeadline(5000),
  collectCoverageFrom: pure.map((folder) => `${folder}/**/*.ts`),
  // Against tests that never end.
  testTimeout: scaleDeadline(60_000),
  projects: [
    {
      roots: ["<rootDir>/test/unit"],
      // The commands use ES-only packages, so their tests run under `node --test`.
      testPathIgnorePatterns: ["/node_modules/", "<rootDir>/test/unit/cli/"],
      testEnvironment,
      setupFilesAfterEnv,
      transform: { "\\.[jt]s$": ["@swc/jest", strip] },
      transformIgnorePatterns,
      moduleNameMapper: {
        "/closure/(serializeClosure|codePaths)$": "<rootDir>/test/support/noClosures.cjs",
      },
    },
    {
      roots: ["<rootDir>/test/model"],
      testEnvironment,
      setupFilesAfterEnv,
      // The agent says once a minute that it works, by a timer that the model does not wait for.
      fakeTimers: { enableGlobally: true, doNotFake: ["performance"] },
      transform: { "\\.[jt]s$": ["@swc/jest", stepwise] },
      transformIgnorePatterns,
      // What the agent's own functions touch is simulated; they themselves are the delivered ones.
      moduleNameMapper: {
        "^@swc/helpers/_/_async_to_generator$": "<rootDir>/test/model/coroutines.ts",
        "^(\\.\\./)+cluster/recordChanges\\.ts$": `${simulated}/recordChanges.ts`,
        "/adapters/aws/|/backup/store\\.ts$|/snapshotFromWal\\.ts$": `${simulated}/bucket.ts`,
        "(^\\.|/archive)/download\\.ts$|/survivorCheck\\.ts$|/backup/readings\\.ts$": `${simulated}/logArchive.ts`,
        "/adapters/etcd/client\\.ts$": `${simulated}/etcd.ts`,
        "/adapters/os/(failpoint|lock|log|process|systemd|timeout)\\.ts$": `${simulated}/machine.ts`,
        "/adapters/(volume/earlySource|machine/prefetchedSources)\\.ts$": `${simulated}/earlySource.ts`,
        "/adapters/machine/(?!etcdEnvironment\\.ts$)|/adapters/volume/grow\\.ts$": `${simulated}/machine.ts`,
        "/(sharedHashes|clientGate|accessMetadata|unenforcedMarker)\\.ts$": `${simulated}/machine.ts`,
        "/adapters/(volume|datadir)/|/adapters/os/files\\.ts$|/adapters/etcd/snapshot\\.ts$": `${simulated}/disk.ts`,
        "^node:fs(/promises)?$": `${simulated}/disk.ts`,
      },
    },
  ],
};
