// Jest's environment for Node, without two costs of its sandbox. Every test file still has its own
// globals and modules.
const vm = require("node:vm");
const { TestEnvironment } = require("jest-environment-node");

const { compileFunction, createContext } = vm;

// V8 reuses a module's bytecode in the next test file only if it has no callback for `import()`.
// Without --experimental-vm-modules, Jest's callback can only throw.
vm.compileFunction = (code, parameters, options) =>
  compileFunction(code, parameters, { ...options, importModuleDynamically: undefined });

module.exports = class extends TestEnvironment {
  constructor(config, context) {
    // Jest's global object is a proxy, which makes every lookup of a global a call into Node.
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    try {
      super(config, context);
    } finally {
      vm.createContext = createContext;
    }
  }
};
