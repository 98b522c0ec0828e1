/** Checks the SSH agent of the shell that runs Pulumi. */

import { connect } from "node:net";

import type { Problem } from "../contract/problems.ts";

/**
 * What is wrong with the shell's SSH agent. Pulumi's command provider connects to it before every command, even if it has a key, and this
 * cannot be turned off. If the variable still names an agent that has ended, as in an old terminal, the run would fail half-way.
 * @param path the agent's socket; the provider has the environment of this program
 */
export async function sshAgentProblems(path = process.env["SSH_AUTH_SOCK"]): Promise<Problem[]> {
  if (path === undefined || path === "" || (await answers(path))) {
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

function answers(path: string): Promise<boolean> {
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
