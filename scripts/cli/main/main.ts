/** The entry point of `etcd-cluster`. */

import { runCliMain } from "../terminal/errors.ts";
import { runCommandLine } from "./commandLine.ts";

await runCliMain(runCommandLine);
