/** Defines the commands that restart, replace and fence members. */

import type { Command } from "commander";
import { confirmByClusterName } from "../../stack/confirmation.ts";
import {
  createConfirmOption,
  defineClusterCommand,
  withExitCode,
  createTimeoutOption,
  type CommonCliOptions,
} from "../define.ts";

export function addMachineCommands(program: Command): void {
  defineClusterCommand(program, "restart <member>", {
    summary: "restart a member's etcd",
    description:
      "Restarts etcd on the member's machine. A member that serves transfers leadership first, and restarts only if all other members are healthy. A frozen one restarts at once, unless the others need its vote.",
    examples: ["restart m2"],
  })
    .addOption(createConfirmOption())
    .addOption(createTimeoutOption("how long to wait for the member to serve again", 300))
    .action(
      withExitCode(async (member: string, options: CommonCliOptions) => {
        const { runRestartCommand } = await import("../../commands/replace.ts");
        return runRestartCommand(
          member,
          options.timeoutSeconds,
          confirmByClusterName(options.confirm),
        );
      }),
    );

  defineClusterCommand(program, "move-leader <member>", {
    printsTarget: true,
    summary: "make a member the leader",
    description: "Transfers leadership to the member, if it is healthy. No member restarts.",
    examples: ["move-leader m2"],
  }).action(
    withExitCode(async (member: string) =>
      (await import("../../commands/replace.ts")).runMoveLeaderCommand(member),
    ),
  );

  defineClusterCommand(program, "replace <member>", {
    summary: "replace a member's machine",
    description:
      "Replaces a member's machine: a healthy member's if all others are healthy, and an unhealthy member's if a quorum of the others is. The new machine is the same member with the same data. Waits until it is verified.",
    examples: ["replace m2"],
  })
    .addOption(createConfirmOption())
    .addOption(createTimeoutOption("how long to wait for the new machine", 900))
    .action(
      withExitCode(async (member: string, options: CommonCliOptions) => {
        const { runReplaceCommand } = await import("../../commands/replace.ts");
        return runReplaceCommand(
          member,
          options.timeoutSeconds,
          confirmByClusterName(options.confirm),
        );
      }),
    );

  defineClusterCommand(program, "replace-volume [members...]", {
    summary: "replace members' volumes with empty ones, and keep the old ones",
    description:
      "Abandons the members' volumes, which stay in EC2, and replaces their machines. Each creates an empty volume and gets the data from the others; without a quorum of those, the cluster continues from the newest copy that is left. Without names it takes every member whose volume hangs.",
    examples: ["replace-volume m2", "replace-volume"],
  })
    .addOption(createConfirmOption())
    .addOption(
      createTimeoutOption(
        "how long to wait for the machines to terminate, and for the new ones",
        900,
      ),
    )
    .action(
      withExitCode(async (members: string[], options: CommonCliOptions) => {
        const { runReplaceVolumeCommand } = await import("../../commands/replaceVolume.ts");
        return runReplaceVolumeCommand(
          members,
          options.timeoutSeconds,
          confirmByClusterName(options.confirm),
        );
      }),
    );

  defineClusterCommand(program, "fence <members...>", {
    summary: "terminate members' machines, and launch no others",
    description:
      "Sets the members' auto scaling groups to zero, and waits until each machine is terminated. Volumes and their data stay. Fencing a majority stops the cluster.",
    examples: ["fence m2", "fence m2 m3 --confirm etcd-prod"],
  })
    .addOption(createConfirmOption())
    .addOption(createTimeoutOption("how long to wait for the machines to terminate", 600))
    .action(
      withExitCode(async (members: string[], options: CommonCliOptions) => {
        const { runFenceCommand } = await import("../../commands/fence.ts");
        return runFenceCommand(
          members,
          options.timeoutSeconds,
          confirmByClusterName(options.confirm),
        );
      }),
    );

  defineClusterCommand(program, "unfence <members...>", {
    printsTarget: true,
    summary: "launch machines for fenced members again",
    description: "Sets the members' groups back to one machine. Each is the same member as before.",
    examples: ["unfence m2 m3"],
  }).action(
    withExitCode(async (members: string[]) =>
      (await import("../../commands/fence.ts")).runUnfenceCommand(members),
    ),
  );
}
