/**
 * Loaded with `--import`, this restarts a test file's process in a network namespace of its own,
 * which has only loopback. Files that run at once then share no address or port. It needs root.
 */

import { ownNetworkPrefix } from "./testRunner/ownNetwork.ts";

const { env, execPath, execArgv, argv } = process;
if (env["NODE_TEST_CONTEXT"] !== undefined && env["TEST_HAS_OWN_NETWORK"] === undefined) {
  if (process.execve === undefined) throw new Error("network namespaces need Linux");
  process.execve(
    "/usr/bin/env",
    ["env", ...ownNetworkPrefix, execPath, ...execArgv, ...argv.slice(1)],
    {
      ...env,
      TEST_HAS_OWN_NETWORK: "1",
    },
  );
}
