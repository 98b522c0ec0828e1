/** Writes a run's changes for a reviewer: one line for each client, operator and setting. */

import { createHash } from "node:crypto";

import { hasChanged, type ComparedSetting } from "./settingChanges.ts";

/** The start of the path under which a run records a client's certificate. */
export const certificatePathPrefix = "the certificate of ";

type Side = "from" | "to";

/** The settings that share a line. `field` is what a setting's path has after the subject. */
interface Subject {
  readonly kind: "client" | "operator" | "list" | "setting";
  readonly name: string;
  readonly settings: (ComparedSetting & { readonly field: string })[];
}

const namedPathPattern =
  /^(accessControl\.users|clientCertificates|revokedClientKeys|operators)(?:\.(\w+)|\[("(?:[^"\\]|\\.)*")\])(.*)$/;

function parseSettingPath(path: string): Omit<Subject, "settings"> & { field: string } {
  if (path.startsWith(certificatePathPrefix)) {
    return { kind: "client", name: path.slice(certificatePathPrefix.length), field: "certificate" };
  }
  const [, setting, word, quoted = '""', rest = ""] = namedPathPattern.exec(path) ?? [];
  const name = word ?? (JSON.parse(quoted) as string);
  if (setting === "operators") return { kind: "operator", name, field: rest.slice(1) };
  if (setting === "clientCertificates") return { kind: "client", name, field: rest.slice(1) };
  if (setting !== undefined) return { kind: "client", name, field: rest || setting };
  const [, list] = /^(.*)\[\d+\]$/.exec(path) ?? [];
  return { kind: list === undefined ? "setting" : "list", name: list ?? path, field: "" };
}

function groupBySubject(compared: readonly ComparedSetting[]): Subject[] {
  const subjects = new Map<string, Subject>();
  for (const setting of compared) {
    const { kind, name, field } = parseSettingPath(setting.path);
    const subject = subjects.get(`${kind} ${name}`) ?? { kind, name, settings: [] };
    subject.settings.push({ ...setting, field });
    subjects.set(`${kind} ${name}`, subject);
  }
  return [...subjects.values()];
}

/** The fingerprint that `ssh-keygen -l` prints. */
function computeSshFingerprint(publicKey: string): string {
  const key = Buffer.from(publicKey.split(" ")[1] ?? "", "base64");
  return `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`;
}

function formatValue(path: string, value: string | undefined): string {
  if (value === undefined) return "unset";
  if (path.endsWith(".sha256")) return value.slice(0, 12);
  if (/^operators\b.*\.sshPublicKey$/.test(path)) return computeSshFingerprint(value);
  return /^[^\n"]+$/.test(value) ? value : JSON.stringify(value);
}

function formatFromTo({ path, from, to }: ComparedSetting): string {
  return `from ${formatValue(path, from)} to ${formatValue(path, to)}`;
}

function describeListChange(before: readonly string[], after: readonly string[]): string[] {
  const added = after.filter((item) => !before.includes(item));
  const dropped = before.filter((item) => !after.includes(item));
  return [
    ...(added.length > 0 ? [`adds ${added.join(", ")}`] : []),
    ...(dropped.length > 0 ? [`drops ${dropped.join(", ")}`] : []),
  ];
}

function listItems({ settings }: Subject, side: Side): string[] {
  return settings.flatMap((each) =>
    each[side] === undefined ? [] : formatValue(each.path, each[side]),
  );
}

/** Quotes a prefix whose ends a reader could not make out, or that has invisible characters. */
function formatPrefix(prefix: string): string {
  if (prefix === "") return "all keys";
  return /^[\w/.:@~-]+$/.test(prefix) ? prefix : JSON.stringify(prefix);
}

function listPermissions({ settings }: Subject, side: Side): string[] {
  const values = new Map(settings.map((each) => [each.field, each[side]]));
  return [...values].flatMap(([field, prefix]) =>
    field.endsWith(".prefix") && prefix !== undefined
      ? `${values.get(field.replace(/prefix$/, "access")) ?? ""} ${formatPrefix(prefix)}`
      : [],
  );
}

function describeRevocation(setting: ComparedSetting): string {
  const [first, last] = [Number(setting.from ?? 0) + 1, Number(setting.to ?? 0)];
  if (last < first) return `revokedClientKeys ${formatFromTo(setting)}`;
  return first === last ? `revokes key ${last}` : `revokes keys ${first} to ${last}`;
}

function describeClient(client: Subject): string[] {
  const changed = client.settings.filter(hasChanged);
  const certificate = changed.find(({ field }) => field === "certificate");
  return [
    ...describeListChange(listPermissions(client, "from"), listPermissions(client, "to")),
    ...changed.flatMap((setting) => {
      const { field, to } = setting;
      if (field === "revokedClientKeys") return describeRevocation(setting);
      if (setting === certificate) return to === undefined ? "no certificate" : `certificate ${to}`;
      // The certificate's entry repeats its options.
      return certificate || field.startsWith("[") ? [] : `${field} ${formatFromTo(setting)}`;
    }),
  ];
}

function describeOperator({ settings }: Subject, sign: string): string[] {
  return settings.filter(hasChanged).map((setting) => {
    const { path, field, from, to } = setting;
    return `${field} ${sign === "~" ? formatFromTo(setting) : formatValue(path, to ?? from)}`;
  });
}

/** `+` for a new client or operator, `-` for one that leaves, and `~` for everything else. */
function chooseSign({ kind, settings }: Subject): string {
  // A client's revocations stay in the program after it has left.
  const exists = (side: Side): boolean =>
    settings.some((each) => each.field !== "revokedClientKeys" && each[side] !== undefined);
  if (kind === "list" || kind === "setting" || exists("from") === exists("to")) return "~";
  return exists("to") ? "+" : "-";
}

function listDetails(subject: Subject, sign: string): string[] {
  switch (subject.kind) {
    case "client":
      return describeClient(subject);
    case "operator":
      return describeOperator(subject, sign);
    case "list":
      return describeListChange(listItems(subject, "from"), listItems(subject, "to"));
    case "setting":
      return subject.settings.map(formatFromTo);
  }
}

function formatLine(subject: Subject): string {
  const { kind, name, settings } = subject;
  const sign = chooseSign(subject);
  const title = `${sign} ${kind === "client" || kind === "operator" ? `${kind} ` : ""}${name}`;
  // A permission that changes is shown with its prefix, so an unchanged secret counts too.
  if (settings.some(({ isSecret }) => isSecret)) return `${title}: its values are secret`;
  return `${title}: ${listDetails(subject, sign).join("; ") || "only the order changes"}`;
}

/** The clients come first, then the operators, then the other settings. */
export function listChangeLines(compared: readonly ComparedSetting[]): string[] {
  const rank = { client: 0, operator: 1, list: 2, setting: 2 };
  return groupBySubject(compared)
    .filter(({ settings }) => settings.some(hasChanged))
    .sort((a, b) => rank[a.kind] - rank[b.kind])
    .map(formatLine);
}
