/** Defines the commands that work on Pulumi's state and the AWS account. */

import { Argument, type Command } from "commander";
import type { AcceptCommandOptions } from "../../../accept/command.ts";
import type { PolicyOptions } from "../../commands/policy.ts";
import { confirmByClusterName } from "../../stack/confirmation.ts";
import {
  createConfirmOption,
  defineCommand,
  defineClusterCommand,
  withExitCode,
  createJsonOption,
  type CommonCliOptions,
  addClusterOptions,
} from "../define.ts";

export function addStackCommands(program: Command): void {
  addStateCommands(
    addClusterOptions(
      defineCommand(program, "state", {
        summary: "repair Pulumi's state, or import new volumes into it",
        description: "Brings Pulumi's state in line with what AWS has.",
        examples: ["state repair"],
      }),
    ),
  );

  defineCommand(program, "purge <cluster>", {
    summary: "delete the volumes, bucket and key that a destroyed cluster left",
    description:
      "Permanently deletes what deletionProtection kept of a destroyed cluster: its volumes, its bucket with every backup, and its KMS key, unless that is your own `kmsKeyArn`. It first lists them, with their sizes and the number of backups. It refuses while anything else of that cluster exists, or another volume needs the key. Needs no stack.",
    examples: ["purge etcd-old --region eu-central-1"],
  })
    .option("--region <region>", "the cluster's region (default: from your AWS configuration)")
    .option("--account <id>", "refuse unless the credentials are for this AWS account")
    .addOption(createConfirmOption())
    .action(
      withExitCode(
        async (
          cluster: string,
          options: CommonCliOptions & { region?: string; account?: string },
          command: Command,
        ) => {
          const { runPurgeCommand } = await import("../../commands/purge.ts");
          return runPurgeCommand(
            cluster,
            options.region ?? command.optsWithGlobals<typeof options>().region,
            confirmByClusterName(options.confirm),
            options.account,
          );
        },
      ),
    );

  addPolicyCommand(program);

  defineCommand(program, "explain-denied [file]", {
    summary: "explain the access-denied errors of a `pulumi up`",
    description:
      "Reads the output of `pulumi up` from a file or standard input, and lists each denied action once, with the statement that is missing or denies it. EC2 encodes that statement; it is decoded if your credentials allow sts:DecodeAuthorizationMessage.",
    examples: ["explain-denied up.log"],
  })
    .addOption(createJsonOption())
    .action(
      withExitCode(
        async (file: string | undefined, options: CommonCliOptions, command: Command) => {
          if (file === undefined && process.stdin.isTTY) {
            command.error("error: name a file, or pipe the output of `pulumi up` into this");
          }
          return (await import("../../commands/explainDenied.ts")).runExplainDeniedCommand(
            file,
            options.json,
          );
        },
      ),
    );

  defineCommand(program, "accept", {
    summary: "test this package on your AWS account",
    description:
      "Builds a cluster of its own in the account of this shell, breaks, changes and destroys it, and writes the results to acceptance.md and acceptance.json. It says what that costs, and asks first. Ctrl-C at any time removes everything.",
    examples: ["accept", "accept --clean"],
  })
    .option("--yes", "skip the confirmation prompt", false)
    .option("--admin-cidr <cidrs...>", "this machine's public address, as a CIDR block")
    .option("--anyway", "run even if a check of the account fails", false)
    .option("--clean", "only remove what killed runs have left", false)
    .option(
      "--run <names...>",
      "with --clean: also clean up these runs, started on another machine",
    )
    .action(
      withExitCode(
        async (
          options: Partial<AcceptCommandOptions> & Omit<AcceptCommandOptions, "adminCidr" | "run">,
        ) => {
          const { runAcceptCommand } = await import("../../../accept/command.ts");
          return runAcceptCommand({ adminCidr: [], run: [], ...options });
        },
      ),
    );
}

function addPolicyCommand(program: Command): void {
  defineCommand(program, "policy", {
    summary: "print the IAM policy for a role that runs Pulumi",
    description:
      "Prints an inline policy for one cluster, which need not exist yet. Needs neither a stack nor credentials.",
    examples: ["policy deploy --cluster shop --region eu-central-1 --account 123456789012"],
  })
    .addArgument(new Argument("<role>", "what the role may do").choices(["deploy", "preview"]))
    .option("--cluster <name>", "the cluster's name (required)")
    .option("--region <region>", "its region (required)")
    .option("--account <id>", "its AWS account (required)")
    .option(
      "--permissions-boundary <arn>",
      "its `permissionsBoundary`, which every role must then have",
    )
    .option("--iam-path <path>", "its `iamPath`")
    .option("--kms-key-arn <arn>", "its `kmsKeyArn`")
    .option("--domain <domain>", "its `domain`")
    .option(
      "--network-ids <ids...>",
      "the ids in `existingNetwork` and `machines.securityGroupIds`",
    )
    .option("--parameter-names <names...>", "each client's `parameterName`; a name may end in `*`")
    .action(
      withExitCode(async (role: "deploy" | "preview", options: PolicyOptions) =>
        (await import("../../commands/policy.ts")).runPolicyCommand(role, {
          ...program.opts<PolicyOptions>(),
          ...options,
        }),
      ),
    );
}

function addStateCommands(parent: Command): void {
  defineClusterCommand(parent, "repair", {
    needsState: true,
    summary: "clean up after a killed `pulumi up`; rebuild damaged records",
    description:
      "Releases the lock of a `pulumi up` that was killed, finds in AWS what it had started to create, and adopts that into the state, so that the next `pulumi up` creates nothing twice. It also rebuilds damaged records of earlier runs from the resources in the state. It refuses while Pulumi runs in this folder.",
    examples: ["state repair", "state repair --take-back"],
  })
    .option("--take-back", "also undo replacements that the run had started")
    .addOption(createConfirmOption())
    .action(
      withExitCode(async (options: CommonCliOptions & { takeBack?: true }) => {
        const { runStateRepairCommand } = await import("../../commands/stateRepair.ts");
        return runStateRepairCommand(
          options.takeBack === true,
          confirmByClusterName(options.confirm),
        );
      }),
    );

  defineClusterCommand(parent, "adopt-volumes", {
    needsState: true,
    summary: "import a volume that a member created into Pulumi's state",
    description:
      "A member that lost its volume creates another one. `pulumi up` adopts it; this command does so without a deployment, and never deletes the old volume. For a member that does not answer it queries EC2: the member must have only one volume, and a machine must have it attached.",
    examples: ["state adopt-volumes"],
  })
    .addOption(createConfirmOption())
    .action(
      withExitCode(async (options: CommonCliOptions) =>
        (await import("../../commands/stateAdoptVolumes.ts")).runAdoptVolumesCommand(
          confirmByClusterName(options.confirm),
        ),
      ),
    );
}
