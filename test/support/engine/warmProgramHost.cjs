// Runs one Pulumi program after another for warmProgram.ts, each with the SDK's own runner. The
// program is loaded anew each time. As in a process of its own, it ends when Node has nothing to do.
const { once } = require("node:events");
const { setImmediate } = require("node:timers/promises");
const log = require("@pulumi/pulumi/log/index.js");
const { setAllConfig } = require("@pulumi/pulumi/runtime/config.js");
const { leakedPromises } = require("@pulumi/pulumi/runtime/debuggable.js");
const settings = require("@pulumi/pulumi/runtime/settings.js");
const { getStore } = require("@pulumi/pulumi/runtime/state.js");

// The runner imports its own entry point for a constant, and that would run a program at once.
require.cache[require.resolve("@pulumi/pulumi/cmd/run/index.js")] = { exports: {}, loaded: true };
const { run } = require("@pulumi/pulumi/cmd/run/run.js");

/** Waits twice, as the SDK does, because a listener of `beforeExit` may start more work. */
async function waitUntilIdle() {
  await once(process, "beforeExit");
  await setImmediate();
  await once(process, "beforeExit");
}

/** Messages queue behind each other, so one that a failed run could not send would fail the rest. */
function resetLog() {
  const file = require.resolve("@pulumi/pulumi/log/index.js");
  const shared = require.cache[file];
  Reflect.deleteProperty(require.cache, file);
  Object.assign(log, require(file));
  // Modules that load later must get the object that the next reset reaches.
  require.cache[file] = shared;
}

function resetSdk(request) {
  const { project, stack, parallel, monitorAddress, dryrun, organization, argsList } = request;
  const [engine] = argsList;
  settings.resetOptions(project, stack, parallel, engine, monitorAddress, dryrun, organization);
  setAllConfig(Object.fromEntries(request.configMap), request.configsecretkeysList);
  getStore().terminated = false;
  resetLog();
  for (const event of ["uncaughtException", "unhandledRejection", "beforeExit", "exit"])
    process.removeAllListeners(event);
}

async function runProgram(request) {
  resetSdk(request);
  Reflect.deleteProperty(require.cache, require.resolve(request.pwd));
  const errors = new Set();
  const [noteError, isNoted] = [(error) => errors.add(error), (error) => errors.has(error)];
  void run({ _: ["."], pwd: request.pwd }, () => undefined, noteError, isNoted);
  await waitUntilIdle();
  if (errors.size === 0) await settings.signalAndWaitForShutdown();
  const [, leaks] = leakedPromises();
  settings.disconnectSync();
  const isClean = errors.size === 0 && !log.hasErrors() && !getStore().terminated;
  return { bail: errors.size > 0, error: isClean ? leaks : "" };
}

process.on("message", async ({ request, env }) => {
  process.env = env;
  process.channel.unref();
  const outcome = await runProgram(request);
  process.channel.ref();
  process.send(outcome);
});
