/** Defines the read-only commands that report the cluster's health and settings. */

import { Option, type Command } from "commander";
import type { EventsCommandOptions } from "../../commands/events.ts";
import type { LogsCommandOptions } from "../../commands/logs.ts";
import type { UsageCommandOptions } from "../../commands/usage.ts";
import {
  defineClusterCommand,
  withExitCode,
  createFromOption,
  createJsonOption,
  createTimeOption,
  createTimeoutOption,
  type CommonCliOptions,
} from "../define.ts";

export function addInspectCommands(program: Command): void {
  defineClusterCommand(program, "status", {
    readOnly: true,
    summary: "show the cluster's health, and what to do next",
    description:
      "Summarizes the cluster's health in one sentence, shows each member, and suggests a command for each problem. Without SSH it falls back to EC2 and the bucket. With --region and no --operator, it shows what the members last sent to CloudWatch, and how long ago.",
    examples: [
      "status",
      "status --watch --stack prod",
      "status --cluster shop --region eu-central-1",
    ],
  })
    .addOption(new Option("-w, --watch", "keep running, and show every change").conflicts("json"))
    .option(
      "-v, --verbose",
      "also show machines, versions, revisions, etcd's own errors and the backups' keys",
    )
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: CommonCliOptions & { watch?: true; verbose?: true }) => {
        const verbose = options.verbose === true;
        return options.watch === true
          ? (await import("../../commands/statusWatch.ts")).runStatusWatchCommand(verbose)
          : (await import("../../commands/status.ts")).runStatusCommand(
              options.json === true,
              verbose,
            );
      }),
    );

  defineClusterCommand(program, "verify", {
    readOnly: true,
    summary: "check every member, with a read and a write",
    description:
      "Checks every member at once: member list, one cluster, one leader, no learner, no alarm, a linearizable read and a write, raft progress, equal data.",
    examples: ["verify", "verify --timeout-seconds 300"],
  })
    .addOption(createTimeoutOption("how long to wait for a member to become healthy", 20))
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: CommonCliOptions) =>
        (await import("../../commands/verify.ts")).runVerifyCommand(
          options.timeoutSeconds,
          options.json,
        ),
      ),
    );

  defineClusterCommand(program, "usage", {
    readOnly: true,
    summary: "show what fills the database, by prefix",
    description:
      "Lists the largest prefixes with their keys, live bytes, bytes of old revisions and writes since the last compaction, and the largest keys. It reads a snapshot on a follower, and also works during NOSPACE.",
    examples: ["usage", "usage --prefix /registry/events/ --depth 1 --json"],
  })
    .option("--prefix <prefix>", "only the keys that start with this", "")
    .option("--depth <n>", "group keys by this many slashes after the prefix", "2")
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: UsageCommandOptions) =>
        (await import("../../commands/usage.ts")).runUsageCommand(options),
      ),
    );

  defineClusterCommand(program, "alarms", {
    readOnly: true,
    summary: "list the alarms, with the runbooks of the raised ones",
    description: "Lists the cluster's alarms in CloudWatch, the raised ones first. Needs no SSH.",
    examples: ["alarms"],
  })
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: CommonCliOptions) =>
        (await import("../../commands/alarms.ts")).runAlarmsCommand(options.json),
      ),
    );

  defineClusterCommand(program, "events", {
    readOnly: true,
    readsBucketAlone: true,
    summary: "list the cluster's events",
    description:
      "Lists who led, lost leaders, the machines and volumes that came and went, changed settings, defragmentations, waits, roll calls, restores, etcd's alarms, and who ran which command, oldest first. It reads the bucket and Auto Scaling's history, so it needs neither SSH nor a running member. Events are kept for 90 days.",
    examples: ["events", "events --since 7d --json"],
  })
    .addOption(createTimeOption("--since", "start of the period").default("24h"))
    .addOption(createTimeOption("--until", "end of the period"))
    .addOption(createFromOption("any cluster's, even a destroyed one's"))
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: EventsCommandOptions) =>
        (await import("../../commands/events.ts")).runEventsCommand(options),
      ),
    );

  defineClusterCommand(program, "settings [name=value...]", {
    needsState: true,
    readOnly: true,
    summary: "show or check the settings that are in effect",
    description:
      "Shows the settings that the last `pulumi up` applied, with their defaults, or only the named ones. It fails if that run did not finish, if only runs with --target or --exclude have applied them, or if a setting has another value than the given one. `deletionProtection=true` also fails if `pulumi destroy` would delete the KMS key of the kept data, that key's policy, or the bucket or key of `backup.copyTo`. Names are paths, as for `pulumi config set --path`. It reads only the stack's state and history.",
    examples: ["settings", "settings deletionProtection=true"],
  })
    .addOption(createJsonOption())
    .action(
      withExitCode(async (words: string[], options: CommonCliOptions) =>
        (await import("../../commands/settings.ts")).runSettingsCommand(
          words,
          options.json === true,
        ),
      ),
    );

  defineClusterCommand(program, "clients", {
    needsState: true,
    readOnly: true,
    summary: "list the clients' certificates, permissions and older keys",
    description:
      "Lists each client with its certificate and that one's expiry, its permissions, and its older keys that are still valid or revoked, until their certificates expire. It reads only the stack's state and history, so it does not show users that were made with etcdctl. It warns if the last `pulumi up` did not finish.",
    examples: ["clients", "clients --json"],
  })
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: CommonCliOptions) =>
        (await import("../../commands/clients.ts")).runClientsCommand(options.json === true),
      ),
    );

  defineClusterCommand(program, "logs <member>", {
    readOnly: true,
    readsBucketAlone: true,
    summary: "show a member's logs, also those of its earlier machines",
    description:
      "Shows a member's journal: etcd, the agent, its upkeep (backups and drills), the volume, the first boot. Lines that it lacks come from the bucket, which keeps them for 14 days; without SSH, or for a removed member, all lines do. `leader` stands for the current leader.",
    examples: ["logs m1", "logs leader --unit agent", "logs m2 --since 15m --follow"],
  })
    .option(
      "-u, --unit <names>",
      "only etcd, agent, upkeep, volume, boot, script or kernel (its warnings, not shown otherwise); separate several with commas",
      (names: string, earlier?: string) => (earlier === undefined ? names : `${earlier},${names}`),
    )
    .option("-n, --lines <n>", 'the number of lines to show, or "all"', "300")
    .addOption(createTimeOption("--since", "start of the period"))
    .addOption(createTimeOption("--until", "end of the period").conflicts("follow"))
    .option("-f, --follow", "keep showing new lines; reads only the machine's journal", false)
    .addOption(createFromOption("any cluster's, even a destroyed one's").conflicts("follow"))
    .action(
      withExitCode(async (member: string, options: LogsCommandOptions) =>
        (await import("../../commands/logs.ts")).runLogsCommand(member, options),
      ),
    );
}
