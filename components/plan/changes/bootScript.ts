/**
 * Finds boot scripts that were damaged on their way into the setting. Earlier releases accepted
 * them, so the one that a running cluster already has gets only a warning.
 */

import { formatProblem, type SettingProblem } from "../../contract/util/problems.ts";
import type { RecordedClusterState } from "./runRecords.ts";

const path = "machines.bootScript";

interface ScriptFlaw {
  readonly isIn: (script: string) => boolean;
  /** Whether no script with this flaw can work. */
  readonly isFatal: boolean;
  readonly rule: string;
  readonly remedy: string;
}

const keepLinesRemedy = "put each command on a line of its own; in YAML, write `bootScript: |`";

/** The first flaw that a script has is reported. */
const scriptFlaws: readonly ScriptFlaw[] = [
  {
    isIn: (script) => script.includes("\0"),
    isFatal: true,
    rule: "it contains a NUL byte",
    remedy: "save the file as UTF-8",
  },
  {
    isIn: (script) =>
      /^(?:[a-z][a-z\d]*:\/\/[^\s;&|]+|[a-z]:\\[^\n;&|]+|@[\w./~-]+)$/i.test(script),
    isFatal: true,
    rule: "this is a file's name or URL, and the file is not copied to the machines",
    remedy: "give the text of the script",
  },
  {
    // In Base64, `#!/` is `IyEv`.
    isIn: (script) => /^IyEv[A-Za-z\d+/=\n]*$/.test(script),
    isFatal: true,
    rule: "it is in Base64, which the machines do not decode",
    remedy: "give the text of the script",
  },
  {
    // `env -S` splits the line of `#!` into arguments, and can run a command that is there.
    isIn: (script) => /^#!(?! *\S*\/env +-)(?= *\S+ +\S+ +\S|.*(?:\\n|\r))[^\n]*$/.test(script),
    isFatal: true,
    rule: "all of it is on the line of #!, so none of its commands runs",
    remedy: keepLinesRemedy,
  },
  {
    isIn: (script) => /^#! *\S*\/(?:(?:ba|da)?sh|env(?! +-)) +\S+ +\S/.test(script),
    isFatal: true,
    rule: "the line of #! has several arguments, which Linux passes as one, so the script cannot start",
    remedy: keepLinesRemedy,
  },
  {
    isIn: (script) =>
      /^(?:#.*\n+)*set(?: -[a-z]*o \w+| -[a-np-z]+)+ [a-z/][^\n;&|<>`$]*$/.test(script),
    isFatal: true,
    rule: "its commands are on the line of `set`, which takes them for arguments, so none of them runs",
    remedy: keepLinesRemedy,
  },
  {
    isIn: (script) => /^set(?: -[a-z]*o \w+| -[a-np-z]+)+ [a-z/]/m.test(script),
    isFatal: false,
    rule: "a command is on the line of `set`, which takes it for arguments",
    remedy: keepLinesRemedy,
  },
  {
    isIn: (script) =>
      script.startsWith("#") && /^(?:#(?!!.*env +-)[^\n]*(?:\n\s*|$))+$/.test(script),
    isFatal: false,
    rule: "it has only comments, so it does nothing",
    remedy: keepLinesRemedy,
  },
  {
    isIn: (script) => /^(?!\/)[\w./~-]+\.(?:sh|bash|py|txt)$/.test(script),
    isFatal: false,
    rule: "this looks like a file's name, and the file is not copied to the machines",
    remedy: "give the text of the script",
  },
  {
    isIn: (script) => script.includes("Calling [toString] on an [Output<T>]"),
    isFatal: false,
    rule: "a Pulumi output was put into its text, which has an error message in that place",
    remedy: "build the text with pulumi.interpolate",
  },
  {
    isIn: (script) => script.includes("\ufffd"),
    isFatal: false,
    rule: "its file is not in UTF-8, so some of its characters are lost",
    remedy: "save the file as UTF-8",
  },
];

/** Refuses a new or changed script that cannot work, and warns of any other flaw. */
export function checkBootScript(
  script: string,
  { members, appliedSettings }: Pick<RecordedClusterState, "members" | "appliedSettings">,
): { problems: SettingProblem[]; warnings: string[] } {
  const flaw = scriptFlaws.find(({ isIn }) => isIn(script));
  if (flaw === undefined) return { problems: [], warnings: [] };
  const problem = { path, rule: flaw.rule, remedy: flaw.remedy };
  const mayBeInUse =
    members.length > 0 && (appliedSettings === undefined || appliedSettings[path] === script);
  return flaw.isFatal && !mayBeInUse
    ? { problems: [problem], warnings: [] }
    : { problems: [], warnings: [formatProblem(problem)] };
}
