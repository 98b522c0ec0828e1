/** Where the files of this command are: in the bundle of a package, or in a checkout. */

import { existsSync } from "node:fs";
import { basename, join } from "node:path";

const here = import.meta.dirname;

/** The bundle's code is in dist/cli/lib. */
const isBundled = basename(here) === "lib";

const root = isBundled ? join(here, "..", "..", "..", "..") : join(here, "..", "..", "..");

/** The checkout, if this is one and not an installed package. */
export const checkout: string | undefined =
  existsSync(join(root, "scripts", "bin", "main.ts")) &&
  (!isBundled || basename(join(here, "..", "..", "..")) === "components")
    ? root
    : undefined;

/** The folder of the package `etcd-cluster`. */
export const packageFolder: string = isBundled
  ? join(here, "..", "..", "..")
  : join(root, "components");

/** The manual's pages. */
export const pagesFolder: string = isBundled ? join(here, "..", "docs") : join(root, "docs");

/** The script that runs `etcd-cluster`. */
export const binary: string = isBundled
  ? join(here, "main.js")
  : join(root, "scripts", "bin", "main.ts");
