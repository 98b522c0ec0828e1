/** Tests the contract between the agent and its callers. */

import { buildAgentArgv } from "../../../components/contract/api/agentApi.ts";
import { parseCommandOptions } from "../../../scripts/agent/commands/options.ts";

it("the agent reads the options that a caller has given", () => {
  const [name, ...args] = buildAgentArgv("history", {
    prefix: "--a $b",
    "since-seconds": 60,
    values: undefined,
  });
  expect([name, parseCommandOptions("history", args)]).toEqual([
    "history",
    { prefix: "--a $b", "since-seconds": "60" },
  ]);
});

it.each([
  [[], "--reason is missing"],
  [["--reason", "two words"], "--reason two words is not an option of this command"],
  [["--reason", "-a"], "--reason -a is not an option of this command"],
  [["--reason", "a", "--reason", "b"], "--reason b is not an option of this command"],
  [["--constructor", "a"], "--constructor a is not an option of this command"],
])("the agent refuses backup %j", (args, message) => {
  expect(() => parseCommandOptions("backup", args)).toThrow(message);
});
