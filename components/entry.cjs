// The package's entry point: the compiled index.ts, or an error that says how to get it.

// Node looks for an ES module's named imports in this text before it runs any code. Without these
// lines, a package that is not built would fail with "Named export not found".
exports.BackupBucket = undefined;
exports.CompactionMode = undefined;
exports.Egress = undefined;
exports.EtcdCluster = undefined;
exports.EtcdNodeGroup = undefined;
exports.LoadBalancer = undefined;
exports.LogLevel = undefined;
exports.MemberRole = undefined;
exports.Network = undefined;
exports.OperatorRole = undefined;
exports.RecoveryMode = undefined;
exports.TlsAuthority = undefined;
exports.withEtcdMocks = undefined;

// Look for the file only after a failure: a user's bundle has the code, but no `dist` beside it.
try {
  module.exports = require("./dist/index.js");
} catch (error) {
  if (error.code === "MODULE_NOT_FOUND") require("./assertBuilt.cjs").assertBuilt("index.js");
  throw error;
}
