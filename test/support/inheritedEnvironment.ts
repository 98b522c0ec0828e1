/**
 * Import this to make child processes inherit `process.env` although a test has replaced that
 * object. Since 24.24, Node passes the real environment to a child that is given none.
 */

import { ChildProcess } from "node:child_process";

interface SpawnRequest {
  readonly env?: NodeJS.ProcessEnv | null;
  readonly envPairs: readonly string[];
}

const children = ChildProcess.prototype as unknown as {
  spawn: (this: ChildProcess, request: SpawnRequest) => unknown;
};
const spawnChild = children.spawn;

children.spawn = function (request) {
  if (request.env) return spawnChild.call(this, request);
  const variables = Object.entries(process.env).filter(([, value]) => value !== undefined);
  return spawnChild.call(this, { ...request, envPairs: variables.map((pair) => pair.join("=")) });
};
