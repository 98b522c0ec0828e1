/** Defines the commands that connect to etcd and to the machines. */

import type { Command } from "commander";
import { defineClusterCommand, withExitCode } from "../define.ts";

export function addAccessCommands(program: Command): void {
  defineClusterCommand(program, "etcdctl <arguments...>", {
    summary: "run etcdctl on a member; nothing to install",
    description:
      "Runs a member's etcdctl as the user operator, against all members unless the arguments name endpoints. Input, output and Ctrl-C are this terminal's; `snapshot save FILE` writes a local file and checks its hash, and the program of `lock` or `watch` runs locally. The options below come before etcdctl's arguments. On a terminal, control characters are escaped; a file or pipe gets them unchanged.\n\n`lock` holds its lock until its program and that program's children have ended, except daemons that have called setsid. If it gets SIGTERM, or loses its lock or its connection, they all get SIGTERM, and SIGKILL 5 s later. After Ctrl-C the program may clean up first. Daemons are ended with them, unless the program has already ended by itself. With a program, --ttl is at least 40, and after a lost connection the lock is held until its lease expires. Nothing protects a suspended computer, whose program may wake up after the lock has passed on: use ETCD_LOCK_REV as a fencing token.",
    examples: ["etcdctl -- get --prefix /app", "etcdctl -- snapshot save copy.db"],
  })
    .option("--member <member>", "the member to run it on (default: the first that can be reached)")
    .allowUnknownOption()
    .passThroughOptions()
    .action(
      withExitCode(async (args: string[], options: { member?: string }) =>
        (await import("../../commands/etcdctl.ts")).runEtcdctlCommand(args, options.member),
      ),
    );

  defineClusterCommand(program, "connect [command...]", {
    summary: "run a local shell or program with a tunnel to the cluster",
    description:
      "Opens a tunnel to every member through the bastion, and runs your shell, or a program, with ETCDCTL_ENDPOINTS, ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY set. The keys are kept in a private folder that is removed afterwards. Your own `etcdctl lock` does not end its program when the lock is lost; `etcd-cluster etcdctl -- lock` does. Leave out etcdctl's --cluster: it follows the members' own addresses out of the tunnel, so `endpoint health` reports healthy members as unhealthy.",
    examples: [
      "connect",
      "connect --user app -- etcdctl get /app/config",
      "connect --member m2 -- etcdctl snapshot save copy.db",
    ],
  })
    .option(
      "--user <name>",
      "use the client certificate that the Pulumi program issued for this user",
    )
    .option(
      "--member <member>",
      "use only this member's endpoint, as `etcdctl snapshot save` requires",
    )
    .passThroughOptions()
    .action(
      withExitCode(async (command: string[], options: { user?: string; member?: string }) =>
        (await import("../../commands/connect.ts")).runConnectCommand(command, options),
      ),
    );

  defineClusterCommand(program, "ssh <member> [command...]", {
    summary: "open a shell on a member's machine or the bastion",
    description:
      "Opens a shell on a member's machine, or on the bastion, or runs one command there. A single argument is a line for the shell; several are a program and its literal arguments. Host keys are pinned.",
    examples: ["ssh m1", "ssh bastion", "ssh m2 -- df -h /var/lib/etcd"],
  })
    .passThroughOptions()
    .action(
      withExitCode(async (member: string, command: string[]) =>
        (await import("../../commands/ssh.ts")).runSshCommand(member, command),
      ),
    );
}
