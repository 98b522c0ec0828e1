/** Makes the shells' completion scripts from the tree of commands. */

import type { Command } from "commander";
import { memberNames } from "../../components/contract/storage.ts";

/** A `case` arm for every command, subcommands first: the words that may follow it. */
function arms(command: Command, path: string, runbooks: readonly string[]): string[] {
  const [first] = command.registeredArguments;
  const values = new Map([
    ["member", memberNames],
    ["members", memberNames],
    ["alarm", runbooks],
  ]);
  const words = [
    ...command.commands.map((each) => each.name()),
    ...(first?.argChoices ?? values.get(first?.name() ?? "") ?? []),
    ...command.options.flatMap(({ long }) => long ?? []),
    "--help",
  ];
  const below = command.commands.flatMap((each) => arms(each, `${path} ${each.name()}`, runbooks));
  return [...below, `    ${path === "" ? "*" : `*"${path} "*`}) offers="${words.join(" ")}" ;;`];
}

/** The script for a shell. Where it offers nothing, the shell completes file names. */
export function completionScript(
  shell: "bash" | "zsh",
  program: Command,
  runbooks: readonly string[],
): string {
  const choose = ['  case "$typed " in', ...arms(program, "", runbooks), "  esac"].join("\n");
  return shell === "bash"
    ? `_etcd_cluster() {
  local offers typed=" \${COMP_WORDS[*]:1:COMP_CWORD-1}"
${choose}
  COMPREPLY=($(compgen -W "$offers" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _etcd_cluster etcd-cluster`
    : `#compdef etcd-cluster
_etcd_cluster() {
  local offers typed=" \${words[2,CURRENT-1]}"
${choose}
  compadd -- \${=offers} || _files
}
compdef _etcd_cluster etcd-cluster`;
}
