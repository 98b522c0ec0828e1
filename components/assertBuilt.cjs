// Explains a package without `dist`. A package manager that runs no scripts installs one, and
// reports success. This file is not compiled, so that every installation has it.
const { existsSync } = require("node:fs");
const { join } = require("node:path");

const tarballAdvice =
  "Install the tarball instead: in a clone of the repository, run " +
  "`npm ci && npm run build && npm pack ./components`, and add the .tgz file to your project.";

/** @param {string} file a path in `dist` */
function assertBuilt(file) {
  const path = join(__dirname, "dist", file);
  if (existsSync(path)) return;
  throw new Error(
    `etcd-cluster is not built: ${path} is missing, because the build script did not run or failed.\n` +
      `${tarballAdvice}\nIn a checkout, run \`npm run build\`.`,
  );
}

module.exports = { assertBuilt, tarballAdvice };
