// Spares a program the SDK's stack traces, and the loading of its serialiser of functions.
const Module = process.getBuiltinModule("node:module");
const load = Module.prototype.require;
Module.prototype.require = function (name) {
  return name.startsWith("./closure/") ? {} : load.call(this, name);
};
if (!process.env.STACK_TRACES) {
  Object.defineProperty(Error, "stackTraceLimit", { get: () => 0, set: () => undefined });
}
