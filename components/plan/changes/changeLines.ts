/** Writes a run's changes for a reviewer: one line for each client, operator and setting. */

import { createHash } from "node:crypto";

import { hasChanged, type ComparedSetting } from "./settingChanges.ts";

/** The start of the path under which a run records a client's certificate. */
export const certificatePathPrefix = "the certificate of ";

type Side = "from" | "to";

/** `field` is what a setting's path has after its client or operator. */
type FieldSetting = ComparedSetting & { readonly field: string };

/** The settings that share a line. */
interface Subject {
  readonly kind: "client" | "operator" | "list" | "setting";
  readonly name: string;
  readonly settings: FieldSetting[];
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

/** Counts equal items apart, because all outputs have the same placeholder. */
export function subtractItems(items: readonly string[], others: readonly string[]): string[] {
  const left = [...items];
  for (const other of others) {
    if (left.includes(other)) left.splice(left.indexOf(other), 1);
  }
  return left;
}

function describeListChange(before: readonly string[], after: readonly string[]): string[] {
  const [added, dropped] = [subtractItems(after, before), subtractItems(before, after)];
  if (added.length + dropped.length === 0) return ["only the order changes"];
  return [
    ...(added.length > 0 ? [`adds ${added.join(", ")}`] : []),
    ...(dropped.length > 0 ? [`drops ${dropped.join(", ")}`] : []),
  ];
}

function listItems(settings: readonly FieldSetting[], side: Side): string[] {
  return settings.flatMap((each) =>
    each[side] === undefined ? [] : formatValue(each.path, each[side]),
  );
}

/** Quotes a prefix whose ends a reader could not make out, or that has invisible characters. */
function formatPrefix(prefix: string): string {
  if (prefix === "") return "all keys";
  return /^[\w/.:@~-]+$/.test(prefix) ? prefix : JSON.stringify(prefix);
}

function listPermissions(settings: readonly FieldSetting[], side: Side): string[] {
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

function describeCertificate(settings: readonly FieldSetting[]): string[] {
  const changed = settings.filter(hasChanged);
  // The certificate's entry repeats its options, but a record of an older release lacks it.
  const entry = changed.find(({ field }) => field === "certificate");
  if (entry === undefined) return changed.map((each) => `${each.field} ${formatFromTo(each)}`);
  if (entry.to === undefined) return ["no certificate"];
  return [`certificate ${entry.from === undefined ? entry.to : formatFromTo(entry)}`];
}

/** An unchanged secret counts too, because a permission that changes is shown with its prefix. */
function describeUnlessSecret(
  what: string,
  settings: readonly FieldSetting[],
  describe: (settings: readonly FieldSetting[]) => string[],
): string[] {
  if (!settings.some(hasChanged)) return [];
  return settings.some(({ isSecret }) => isSecret) ? [`secret ${what}`] : describe(settings);
}

function describeClient(settings: readonly FieldSetting[]): string[] {
  const permissions = settings.filter(({ field }) => field.startsWith("["));
  const revocations = settings.filter(({ field }) => field === "revokedClientKeys");
  const others = settings.filter((each) => ![...permissions, ...revocations].includes(each));
  return [
    ...describeUnlessSecret("permissions", permissions, (all) =>
      describeListChange(listPermissions(all, "from"), listPermissions(all, "to")),
    ),
    ...describeUnlessSecret("revocations", revocations, (all) => all.map(describeRevocation)),
    ...describeUnlessSecret("certificate options", others, describeCertificate),
  ];
}

function describeOperator(settings: readonly FieldSetting[], sign: string): string[] {
  return settings.flatMap((setting) => {
    const { path, field, from, to } = setting;
    return describeUnlessSecret(field, [setting], () => [
      `${field} ${sign === "~" ? formatFromTo(setting) : formatValue(path, to ?? from)}`,
    ]);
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

function listDetails({ kind, settings }: Subject, sign: string): string[] {
  switch (kind) {
    case "client":
      return describeClient(settings);
    case "operator":
      return describeOperator(settings, sign);
    case "list":
      return describeUnlessSecret("values", settings, (all) =>
        describeListChange(listItems(all, "from"), listItems(all, "to")),
      );
    case "setting":
      return describeUnlessSecret("value", settings, (all) => all.map(formatFromTo));
  }
}

function formatLine(subject: Subject): string {
  const { kind, name } = subject;
  const sign = chooseSign(subject);
  const title = kind === "client" || kind === "operator" ? `${kind} ${name}` : name;
  return `${sign} ${title}: ${listDetails(subject, sign).join("; ")}`;
}

/** The clients come first, then the operators, then the other settings. */
export function listChangeLines(compared: readonly ComparedSetting[]): string[] {
  const rank = { client: 0, operator: 1, list: 2, setting: 2 };
  return groupBySubject(compared)
    .filter(({ settings }) => settings.some(hasChanged))
    .sort((a, b) => rank[a.kind] - rank[b.kind])
    .map(formatLine);
}
