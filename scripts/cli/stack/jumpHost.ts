/** Turns the value of `--jump-host` into arguments for ssh. */

import { UsageError } from "../terminal/errors.ts";

/** The value ends up in a ProxyCommand, so it has nothing that ssh or a shell would interpret. */
const jumpHostPattern = /^((?:\w[\w.@-]*@)?\w[\w.-]*)(?::([1-9]\d*))?$/;

/** These override the user's own ssh config, which applies otherwise. */
const jumpHostOptions = [
  // Several connections open at once, so none can ask a question.
  "BatchMode=yes",
  // A running master is used. A new one would end with one member's connection, and cut the others.
  "ControlMaster=no",
  "ClearAllForwardings=yes",
  "ForwardAgent=no",
  "RemoteCommand=none",
  "ConnectTimeout=10",
  "LogLevel=ERROR",
].map((option) => `-o${option}`);

/** Returns ssh's options, and the destination last. Throws `UsageError` for an invalid value. */
export function buildJumpHostArguments(jumpHost: string): string[] {
  const [, destination, port] = jumpHostPattern.exec(jumpHost) ?? [];
  if (destination === undefined || Number(port) > 65_535) {
    throw new UsageError(
      `--jump-host ${jumpHost}: expected [user@]host[:port]; for anything else, name a Host of your ~/.ssh/config`,
    );
  }
  return [...jumpHostOptions, ...(port === undefined ? [] : ["-p", port]), destination];
}
