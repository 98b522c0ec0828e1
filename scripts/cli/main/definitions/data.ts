/** Defines the commands for key history, backups, restores and migrations. */

import { InvalidArgumentError, Option, type Command } from "commander";
import type { BackupCreateOptions } from "../../commands/backupCreate.ts";
import type { BackupDownloadOptions } from "../../commands/backupDownload.ts";
import type { HistoryCommandOptions } from "../../commands/history.ts";
import type { BackupImportOptions } from "../../commands/backupImport.ts";
import type { MigrateCommandOptions } from "../../commands/migrate.ts";
import type { GetOrRevertOptions } from "../../commands/revert.ts";
import type { RestoreCommandOptions } from "../../recovery/finish.ts";
import { confirmByClusterName } from "../../stack/confirmation.ts";
import { progressReporter } from "../../terminal/progress.ts";
import {
  createConfirmOption,
  createFromOption,
  defineCommand,
  defineClusterCommand,
  withExitCode,
  createJsonOption,
  createTimeOption,
  createTimeoutOption,
  type CommonCliOptions,
  addClusterOptions,
} from "../define.ts";

const createKeyOption = (): Option =>
  new Option("--key <key>", "exactly this key, in place of --prefix")
    .conflicts("prefix")
    .argParser((key, earlier: string | undefined) => {
      if (earlier === undefined) return key;
      throw new InvalidArgumentError("Give --key only once.");
    });

export function addDataCommands(program: Command): void {
  defineClusterCommand(program, "history", {
    readOnly: true,
    summary: "list who changed which key, and when",
    description:
      "Lists changes of keys, oldest first, from the log archive. For a write of `etcdctl` or `revert`, the events add the person. A member reads the log at low priority; a follower may also take a snapshot of its etcd. Times are by the leader's clock, accurate to backup.journalSeconds; a range means that several requests can have made the change. --json has one entry for each key, with the exact bytes in keyBase64 and valueBase64.",
    examples: ["history --prefix /app --since 2h"],
  })
    .option("--prefix <prefix>", "only keys with this prefix", "")
    .addOption(createKeyOption())
    .addOption(createTimeOption("--since", "start of the period").default("1h"))
    .addOption(createTimeOption("--until", "end of the period"))
    .option("--each-key", "one row for each key, not for each request")
    .option("--values", "one row for each key, with its value", false)
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: HistoryCommandOptions) =>
        (await import("../../commands/history.ts")).runKeyHistoryCommand(options),
      ),
    );

  addGetAndRevertCommands(program);

  defineClusterCommand(program, "restore", {
    summary: "restore the whole cluster to an earlier point, or after a lost quorum",
    description:
      "Prepares the data while the cluster still serves, shows what will be lost, asks for confirmation, takes a backup if it can, switches and verifies. No machine is replaced, unless its member cannot answer and you agree to fence it. Without a source it restores the newest copy, and only if there is no quorum. If it is interrupted, it prints the command that continues. Without --again, the same words typed again finish the first restore or are refused.",
    examples: [
      "restore --at 2026-12-17T15:03:10Z",
      "restore --before-revision 4711 --confirm etcd-prod",
      "restore --from etcd-old-123456789012-eu-central-1",
      "restore --from etcd-old-123456789012-eu-central-1 --at 2h",
      "restore --fence m2,m3",
    ],
  })
    .addOption(createTimeOption("--at", "keep the changes up to and including this time"))
    .option("--before-revision <n>", "restore to just before this revision")
    .option(
      "--copy <name>",
      "a backup's key from `backup list`, a member's name, or <member>/set-aside-…",
    )
    .option(
      "--from <bucket>",
      "restore another cluster's data, from its bucket or that bucket's replica: the newest, or what --at, --before-revision or --copy names there",
    )
    .option(
      "--fence <members...>",
      "terminate these machines first, and launch new ones afterwards",
    )
    .option("--again", "restore even if this repeats the last restore")
    .addOption(createConfirmOption())
    .addOption(
      createTimeoutOption(
        "how long to wait for fencing, and for the members; the default grows with the data",
        900,
      ),
    )
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: RestoreCommandOptions, command: Command) =>
        (await import("../../commands/restore.ts")).runRestoreCommand({
          ...options,
          hasDefaultTimeout: command.getOptionValueSource("timeoutSeconds") === "default",
        }),
      ),
    );

  addBackupCommands(
    addClusterOptions(
      defineCommand(program, "backup", {
        summary: "create, list, download or import backups",
        description: "Backups are taken on a schedule, and tested by restoring them.",
        examples: ["backup list"],
      }),
    ),
  );
  addMigrateCommands(
    addClusterOptions(
      defineCommand(program, "migrate", {
        summary: "migrate all keys from or to another etcd",
        description: "Moves all keys while clients keep using the old etcd.",
        examples: ["migrate in https://10.0.0.4:2379"],
      }),
    ),
  );

  for (const command of program.commands.flatMap((each) => [each, ...each.commands])) {
    if (!["history", "get", "revert", "restore", "import"].includes(command.name())) continue;
    command.option("-v, --verbose", "also show the agent's steps").on("option:verbose", () => {
      progressReporter.isVerbose = true;
    });
  }
}

function addGetAndRevertCommands(program: Command): void {
  const addRestorePointOptions = (command: Command): Command =>
    command
      .option("--prefix <prefix>", "select the keys with this prefix")
      .addOption(createKeyOption())
      .addOption(createTimeOption("--at", "use the state after the changes at this time"))
      .option("--before-revision <n>", "use the state just before this revision")
      .addOption(createJsonOption());
  addRestorePointOptions(
    defineClusterCommand(program, "get", {
      summary: "show keys as they were at an earlier time or revision",
      description:
        "Prints one key or the keys under a prefix, with their values, as they were at a restore point, from the log archive; with --json in base64. At most 100,000 keys and 32 MiB.",
      examples: ["get --prefix /app --at 2026-12-17T15:03:10Z"],
    }),
  )
    .option("--keys-only", "omit the values")
    .action(
      withExitCode(async (options: GetOrRevertOptions) =>
        (await import("../../commands/revert.ts")).runGetCommand(options),
      ),
    );
  addRestorePointOptions(
    defineClusterCommand(program, "revert", {
      summary: "revert one key or the keys under a prefix, while the cluster serves",
      description:
        "Shows what it would create, change and delete, asks for confirmation, and makes these writes like any client. All other keys stay. A key that a client changes meanwhile is left alone, and so is one whose lease has expired. It prints the command that undoes it, or warns before it asks that there is none. If it stops early, it lists what is left and how to finish. Typed again after an interruption, a relative --at finishes the first revert or is refused.",
      examples: ["revert --prefix /app --before-revision 4711", "revert --key /app/limit --at 10m"],
    }),
  )
    .option("--only-missing", "only recreate deleted keys; change and delete nothing")
    .addOption(createConfirmOption())
    .action(
      withExitCode(async (options: GetOrRevertOptions) =>
        (await import("../../commands/revert.ts")).runRevertCommand(options),
      ),
    );
}

function addBackupCommands(parent: Command): void {
  defineClusterCommand(parent, "create", {
    summary: "take a backup now",
    description: "Takes a backup, verifies it before and after the upload, and prints its key.",
    examples: ["backup create --reason release-42"],
  })
    .option("--member <member>", "the member that takes the backup (default: the leader)")
    .option("--reason <word>", "a label for `backup list`: letters, digits and hyphens", "asked")
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: BackupCreateOptions) =>
        (await import("../../commands/backupCreate.ts")).runBackupCreateCommand(options),
      ),
    );

  defineClusterCommand(parent, "list", {
    readOnly: true,
    readsBucketAlone: true,
    summary: "list the backups, newest first",
    description:
      "Lists the backups in the bucket, newest first, with the reason for each. The reason is ? if your credentials may not read backups, and - for an imported backup; in --json it is then absent, or null. Needs no SSH.",
    examples: ["backup list", "backup list --from etcd-old-123456789012-eu-central-1"],
  })
    .addOption(createFromOption("any cluster's, even a destroyed one's, or a copy"))
    .addOption(createJsonOption())
    .action(
      withExitCode(async (options: CommonCliOptions & { from?: string }) => {
        const { runBackupListCommand } = await import("../../commands/backupList.ts");
        return runBackupListCommand(options.from, options.json === true);
      }),
    );

  defineClusterCommand(parent, "download [key]", {
    readsBucketAlone: true,
    summary: "download a backup to a local file",
    description:
      "Downloads the newest backup, or the one with a key of `backup list`, verifies its hash, and prints the file's name. The file is an etcd snapshot with all keys and values, for `etcdutl snapshot restore`. `etcd-cluster runbook read-a-backup-locally` shows how to read it, also with access control. Needs no SSH.",
    examples: ["backup download", "backup download --output prod.db"],
  })
    .option("-o, --output <file>", "the file to create (default: etcd-backup-<time>.db)")
    .addOption(createFromOption("any cluster's, even a destroyed one's, or a copy"))
    .addOption(createJsonOption())
    .action(
      withExitCode(async (key: string | undefined, options: BackupDownloadOptions) =>
        (await import("../../commands/backupDownload.ts")).runBackupDownloadCommand(key, options),
      ),
    );

  defineClusterCommand(parent, "import", {
    summary: "make a backup of this cluster from another cluster's bucket",
    description:
      "Makes a backup of this cluster from another one's newest data, and prints its key. This cluster must be new, and enough members fenced that it has no quorum. `restore --from` does all of it in one step, on any cluster.",
    examples: ["backup import --from etcd-old-123456789012-eu-central-1"],
  })
    .requiredOption("--from <bucket>", "the other cluster's bucket, which is only read")
    .option("--key <key>", "one of its backups (default: the newest, and the log after it)")
    .addOption(createConfirmOption())
    .action(
      withExitCode(async (options: CommonCliOptions & BackupImportOptions) => {
        const { runBackupImportCommand } = await import("../../commands/backupImport.ts");
        return runBackupImportCommand(options, confirmByClusterName(options.confirm));
      }),
    );
}

function addMigrateCommands(parent: Command): void {
  const how =
    "It keeps copying new writes until you press Enter; then the source becomes read-only, and you give your clients the new endpoints. Ctrl-C before that leaves the source as it was; run it again to continue. The other etcd has to be reachable from here, and is accessed with ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD.";
  const commands = {
    in: defineClusterCommand(parent, "in <endpoints-or-file>", {
      printsTarget: true,
      summary: "migrate from a running etcd, a snapshot or a member's database",
      description: `Moves all keys of another etcd into this cluster, which has to be empty. It checks versions, permissions and sizes first, and restarts the cluster once, to raise its revisions. ${how} A file is restored instead: one of \`etcdctl snapshot save\`, a member's database, or a folder or an archive with one.`,
      examples: ["migrate in https://10.0.0.4:2379", "migrate in snapshot.db --check"],
    }),
    out: defineClusterCommand(parent, "out <endpoints>", {
      summary: "migrate to another etcd",
      description: `Moves all keys of this cluster into another etcd, which has to be empty. ${how}`,
      examples: ["migrate out https://10.0.0.4:2379"],
    }).addOption(createConfirmOption()),
  };
  const lowerRevisions = {
    in: "from a running etcd: do not raise the cluster's revisions",
    out: "move although the other etcd's revisions are not above the cluster's",
  };
  for (const direction of ["in", "out"] as const) {
    commands[direction]
      .option("--switch", "switch as soon as the copy has caught up, without Enter")
      .option("--revisions-go-back", lowerRevisions[direction])
      .option("--check", "only list the problems, or what would be moved")
      .action(
        withExitCode(
          async (
            there: string,
            options: CommonCliOptions & Pick<MigrateCommandOptions, "switch">,
          ) => {
            const { runMigrateCommand } = await import("../../commands/migrate.ts");
            return runMigrateCommand(
              { ...options, direction, there },
              confirmByClusterName(options.confirm),
            );
          },
        ),
      );
  }
}
