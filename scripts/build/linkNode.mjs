// Restores node_modules/.bin/node after an installation. The Node packages of all platforms declare
// that link, and npm 9 and 10 delete it when they discard the packages of the other platforms.
import { existsSync, readFileSync, rmSync, symlinkSync } from "node:fs";

const { optionalDependencies } = JSON.parse(readFileSync("tools/node/package.json", "utf8"));
const link = "node_modules/.bin/node";
const program = Object.keys(optionalDependencies)
  .map((name) => `${name}/bin/node`)
  .find((path) => existsSync(`node_modules/${path}`));

if (program !== undefined && !existsSync(link)) {
  rmSync(link, { force: true });
  symlinkSync(`../${program}`, link);
}
