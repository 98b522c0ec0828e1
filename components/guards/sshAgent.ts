/** Checks the SSH agent of the shell that runs Pulumi. */

import { connect } from "node:net";

import type { SettingProblem } from "../contract/util/problems.ts";

/**
 * Reports a dead SSH agent socket. Pulumi's command provider always connects to the agent, even
 * when given a key, so a stale `SSH_AUTH_SOCK` (as in an old terminal) would fail the update
 * halfway.
 * @param path the agent's socket; the provider inherits this program's environment
 */
export async function checkSshAgent(
  path = process.env["SSH_AUTH_SOCK"],
): Promise<SettingProblem[]> {
  if (path === undefined || path === "" || (await canConnectToSocket(path))) {
    return [];
  }
  return [
    {
      path: "SSH_AUTH_SOCK",
      value: path,
      rule: "no SSH agent answers there, and while this variable is set, Pulumi cannot run commands on the machines",
      remedy: "run `unset SSH_AUTH_SOCK` and try again; no agent is needed",
    },
  ];
}

function canConnectToSocket(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => {
      resolve(false);
    });
  });
}
