/**
 * Parses etcdctl's arguments (3.5 to 3.7) to find which local input, files and programs it needs.
 */

import { UsageError } from "../terminal/errors.ts";

/** Flags that take the next word as their value. */
const flagWithValuePattern =
  /^-[il]*[wd]$|^--(endpoints|write-out|\w+-time(out)?|(min|max)-\w+-\w+|discovery-srv(-name)?|auth-jwt-token|(dest-)?(cacert|cert|key|user|password)|new-user-password|data-dir|lease|rev|ttl)$/;

/** etcdctl's commands, each with its subcommands. */
const subcommandsByCommand: Readonly<Record<string, string>> = {
  alarm: "disarm list",
  auth: "disable enable status",
  check: "datascale perf",
  compaction: "",
  completion: "",
  defrag: "",
  del: "",
  downgrade: "cancel enable validate",
  elect: "",
  endpoint: "hashkv health status",
  get: "",
  help: "",
  lease: "grant keep-alive list revoke timetolive",
  lock: "",
  "make-mirror": "",
  member: "add list promote remove update",
  "move-leader": "",
  put: "",
  role: "add delete get grant-permission list revoke-permission",
  snapshot: "restore save status",
  txn: "",
  user: "add delete get grant-role list passwd revoke-role",
  version: "",
  watch: "",
};

/** Returns only words of the table: any other may be a secret that was typed in the wrong place. */
function findVerb([first, second]: readonly string[]): string | undefined {
  const complete = (typed: string | undefined, known: readonly string[]): string | undefined => {
    const matches = known.filter((name) => name.startsWith(typed || "?"));
    return matches.length === 1 ? matches[0] : undefined;
  };
  const command = complete(first, Object.keys(subcommandsByCommand));
  if (command === undefined) return undefined;
  const subcommand = complete(second, subcommandsByCommand[command]?.split(" ") ?? []);
  return subcommand === undefined ? command : `${command} ${subcommand}`;
}

export interface EtcdctlInvocation {
  /** The command in full, such as `put` or `lease revoke`; undefined if etcdctl has no such one. */
  readonly verb: string | undefined;
  /** The arguments that are not flags, the command's words included. */
  readonly operands: readonly string[];
  /** The arguments without `snapshotFile` and `program`. */
  readonly args: readonly string[];
  /** The flags among the arguments, each as `--name` or `--name=value`. */
  readonly flags: readonly string[];
  readonly readsInput: boolean;
  /** Whether etcdctl prompts for the password of a login. */
  readonly asksPassword: boolean;
  /** Whether etcdctl handles SIGINT and SIGTERM itself, to release a lock or resign leadership. */
  readonly handlesSignals: boolean;
  /** Whether this is `lock` with a program. */
  readonly locksForProgram: boolean;
  /** Whether the member holds a lock, a lease or a watch until the command is stopped. */
  readonly runsUntilStopped: boolean;
  /** Whether the command is known to change nothing. */
  readonly isReadOnly: boolean;
  /** The output file of `etcdctl snapshot save`. */
  readonly snapshotFile: string | undefined;
  /**
   * The path that etcdctl 3.5 reads for `snapshot status` and `defrag --data-dir`.
   */
  readonly offlinePath: string | undefined;
  /** Whether this is a `defrag` of running members. */
  readonly defragments: boolean;
  readonly enablesAuth: boolean;
  /** Whether this is `check datascale`, which ignores `--cacert` when it reads /metrics. */
  readonly readsMetrics: boolean;
  /** The program that `etcdctl lock` or `watch` runs. If there is one, `args` keeps its `--`. */
  readonly program: readonly string[];
}

/**
 * Parses as etcdctl does: flags may stand anywhere before `--`, and commands may be abbreviated.
 */
export function parseEtcdctlArguments(typed: readonly string[]): EtcdctlInvocation {
  const [words, flags, operands] = [[...typed], [] as string[], [] as number[]];
  let dashes = Infinity;
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] ?? "";
    if (at > dashes || !/^-./.test(word)) operands.push(at);
    else if (word === "--") dashes = at;
    else {
      if (flagWithValuePattern.test(word) && at === words.length - 1) {
        // The flag would take the next word that this command adds as its value.
        throw new UsageError(`etcdctl's flag ${word} needs a value`);
      }
      if (flagWithValuePattern.test(word)) words.splice(at, 2, words.slice(at, at + 2).join("="));
      flags.push(words[at] ?? "");
    }
  }
  const names = operands.map((at) => words[at] ?? "");
  const getFlagValue = (name: string): string | undefined =>
    flags.findLast((flag) => flag.split("=")[0] === name)?.slice(name.length + 1);
  const has = (pattern: RegExp): boolean => flags.some((flag) => pattern.test(flag));
  const is = (...command: string[]): boolean =>
    command.every((name, at) => name.startsWith(names[at] || "?"));

  const own = is("endpoint") || is("defrag") ? "" : "|cluster";
  const misplaced = flags.find((flag) =>
    RegExp(`^-[sC]|^--(stack|cwd|member${own})(=|$)`).test(flag),
  );
  if (misplaced !== undefined) {
    throw new UsageError(
      `${misplaced} is not an option of etcdctl: put it before etcdctl's arguments`,
    );
  }
  if ((operands[0] ?? -1) > dashes) {
    // etcdctl would print its help, and exit with 0.
    throw new UsageError(
      "etcdctl finds no command after its flags and `--`: put `--` before the flags. To use a client's certificate, run `etcd-cluster connect --user NAME -- etcdctl ...`",
    );
  }
  const wantsHelp = has(/^(-h|--help)(=true)?$/);
  if (is("snapshot", "restore") && !wantsHelp) {
    throw new UsageError(
      "`snapshot restore` would not restore this cluster: use `etcd-cluster restore` for one of its backups, or `etcd-cluster migrate in` for a snapshot file. For a data directory on this machine, run etcdutl here",
    );
  }
  const asksPassword = ["--", "--dest-"].some(
    (prefix) =>
      /^[^:]+$/.test(getFlagValue(`${prefix}user`) ?? "") && !getFlagValue(`${prefix}password`),
  );
  const setsPassword =
    is("user", "passwd") ||
    (is("user", "add") &&
      !names[2]?.includes(":") &&
      !has(/^--(no-password(=true)?$|new-user-password=.)/));
  const readsInput =
    asksPassword ||
    setsPassword ||
    is("txn") ||
    (is("put") && names.length === 2 && !has(/^--ignore-value(=true)?$/)) ||
    (is("watch") && has(/^-i|^--interactive(=true)?$/));
  const program = operands.filter((at, index) =>
    is("lock") ? index > 1 : is("watch") && at > dashes,
  );
  if (program.length > 0 && readsInput) {
    throw new UsageError(
      "etcdctl cannot both read input and run a program here: use `etcd-cluster connect -- etcdctl ...`",
    );
  }
  const file = is("snapshot", "save") && names.length === 3 && !wantsHelp ? operands[2] : undefined;
  const args = words.filter((_, at) => at !== file && !program.includes(at));
  const isOffline = is("snapshot") && !is("snapshot", "save");
  return {
    verb: findVerb(names),
    operands: names,
    args: program.length > 0 && dashes === Infinity ? [...args, "--"] : args,
    flags,
    readsInput,
    asksPassword,
    handlesSignals: is("lock") || is("elect"),
    locksForProgram: is("lock") && program.length > 0,
    runsUntilStopped:
      ["lock", "elect", "watch", "make-mirror"].some((name) => is(name)) ||
      is("lease", "keep-alive"),
    isReadOnly:
      wantsHelp ||
      ["get", "watch", "endpoint", "snapshot", "version", "help"].some((name) => is(name)) ||
      (["alarm", "auth", "lease", "member", "role", "user"].some((name) => is(name)) &&
        ["get", "list", "status", "timetolive"].includes(names[1] ?? "")),
    snapshotFile: file === undefined ? undefined : words[file],
    offlinePath: isOffline ? names[2] : getFlagValue("--data-dir"),
    defragments:
      is("defrag") && !is("del") && names.length === 1 && !wantsHelp && !has(/^--data-dir=/),
    enablesAuth: is("auth", "enable") && !wantsHelp,
    readsMetrics: is("check", "datascale"),
    program: program.map((at) => words[at] ?? ""),
  };
}

/** Linux limits each variable to 128 KiB. */
const maxVariableLength = 64 * 1024;

/**
 * Packs a command for run-etcdctl.py into variables, because sudo logs its arguments, but not the
 * variables that it passes on. They are in base64url, because sudo drops a value with a slash.
 *
 * @param files the content of TLS files, by the word that names them
 */
export function packCommandIntoVariables(
  words: readonly string[],
  files: Readonly<Record<string, string>>,
): Record<string, string> {
  const packed = Buffer.from(JSON.stringify({ words, files })).toString("base64url");
  const parts = packed.match(RegExp(`.{1,${maxVariableLength}}`, "g")) ?? [];
  return Object.fromEntries(parts.map((part, at) => [`LC_ETCD_COMMAND_${at}`, part]));
}
