/** Generates the bash and zsh completion scripts from the command tree. */

import type { Command } from "commander";
import { allMemberNames } from "../../../components/contract/names/storage.ts";

/** Builds a shell `case` branch with the completions of each command, subcommands first. */
function buildCompletionBranches(
  command: Command,
  path: string,
  runbooks: readonly string[],
): string[] {
  const [first] = command.registeredArguments;
  const values = new Map([
    ["member", allMemberNames],
    ["members", allMemberNames],
    ["alarm", runbooks],
  ]);
  const words = [
    ...command.commands.map((each) => each.name()),
    ...(first?.argChoices ?? values.get(first?.name() ?? "") ?? []),
    ...command.options.flatMap(({ long }) => long ?? []),
    "--help",
  ];
  const below = command.commands.flatMap((each) =>
    buildCompletionBranches(each, `${path} ${each.name()}`, runbooks),
  );
  return [...below, `    ${path === "" ? "*" : `*"${path} "*`}) offers="${words.join(" ")}" ;;`];
}

/** Builds the completion script. Where it has no suggestion, the shell completes file names. */
export function buildCompletionScript(
  shell: "bash" | "zsh",
  program: Command,
  runbooks: readonly string[],
): string {
  const choose = [
    '  case "$typed " in',
    ...buildCompletionBranches(program, "", runbooks),
    "  esac",
  ].join("\n");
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
