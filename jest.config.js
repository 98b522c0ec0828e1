/** Jest's settings for the unit tests and the simulation. */

/** Types are checked once by tsc; here SWC only strips them, which keeps a run small and quick. */
const parser = { syntax: "typescript" };
const strip = { jsc: { target: "es2023", parser }, module: { type: "commonjs" } };

/** In the model, async functions become generators, which test/model/coroutines.ts runs step by step. */
const stepwise = {
  jsc: { externalHelpers: true, parser },
  env: { targets: { node: "24" }, include: ["transform-async-to-generator"] },
  module: { type: "commonjs", noInterop: true },
};

const simulated = "<rootDir>/test/model/simulated";

export default {
  // Against tests that never end: beside the lab, one may get no processor for seconds.
  testTimeout: 120_000,
  projects: [
    {
      roots: ["<rootDir>/test/unit"],
      testEnvironment: "node",
      transform: { "^.+\\.ts$": ["@swc/jest", strip] },
    },
    {
      roots: ["<rootDir>/test/model"],
      testEnvironment: "node",
      // The agent says once a minute that it works, by a timer that the model does not wait for.
      fakeTimers: { enableGlobally: true, doNotFake: ["performance"] },
      transform: { "^.+\\.ts$": ["@swc/jest", stepwise] },
      // What the agent's own functions touch is simulated; they themselves are the delivered ones.
      moduleNameMapper: {
        "^@swc/helpers/_/_async_to_generator$": "<rootDir>/test/model/coroutines.ts",
        "^(\\.\\./)+cluster/recordChanges\\.ts$": `${simulated}/recordChanges.ts`,
        "/adapters/aws/|/backup/store\\.ts$|/snapshotFromWal\\.ts$": `${simulated}/bucket.ts`,
        "/backup/archiveSource\\.ts$": `${simulated}/logArchive.ts`,
        "/adapters/etcd/client\\.ts$": `${simulated}/etcd.ts`,
        "/adapters/os/(failpoint|lock|log|process|systemd)\\.ts$": `${simulated}/machine.ts`,
        "/adapters/machine/(?!etcdEnvironment\\.ts$)|/adapters/volume/grow\\.ts$": `${simulated}/machine.ts`,
        "/adapters/(volume|datadir)/|/adapters/os/files\\.ts$|/adapters/etcd/snapshot\\.ts$": `${simulated}/disk.ts`,
        "^node:fs(/promises)?$": `${simulated}/disk.ts`,
      },
    },
  ],
};
