/** Says how a run differs from the last completed one, and decides whether it only renews. */

import { getTopLevelSetting, type SettingProblem } from "../../contract/util/problems.ts";
import { isAccessSetting, takesAccessAway, turnsAccessControlOn } from "./accessChanges.ts";
import { changeEffectBySetting } from "./immutableSettings.ts";
import type { RecordedClusterState, RunDescription } from "./runRecords.ts";
import type { FlatSettings } from "../settings/flatten.ts";

/** Recorded in the place of a secret output's value. */
export const secretOutputMarker = "(a secret)";

export const renewOnlyVariable = "ETCD_CLUSTER_RENEW_ONLY";

export interface SettingChange {
  readonly path: string;
  readonly from: string | undefined;
  readonly to: string | undefined;
  readonly isSecret?: boolean;
}

const maxListedChanges = 20;

/** Compares only the settings if the earlier run's release recorded nothing else. */
export function listSettingChanges(
  before: RunDescription | undefined,
  after: RunDescription,
): SettingChange[] {
  if (before === undefined) return [];
  const from = { ...before.settings, ...before.inputs };
  const to = { ...after.settings, ...(before.inputs && after.inputs) };
  const secret = ["machines.bootScript", before.secretSettings, after.secretSettings].flat();
  return Object.keys({ ...to, ...from })
    .filter((path) => from[path] !== to[path])
    .map((path) => {
      // A value that has become secret may still be the one that was recorded.
      const isSecret = secret.includes(path) || to[path] === secretOutputMarker;
      return { path, from: from[path], to: to[path], isSecret };
    });
}

/**
 * Finds the settings that hold a value of the stack's secret config. Pulumi masks only a secret's
 * present value, and only where it is printed whole.
 * @param secrets the secret values, by config key
 */
export function listSecretSettings(
  settings: FlatSettings,
  secrets: Readonly<Record<string, string>>,
): string[] {
  const isSecret = ([path, value]: [string, string]): boolean =>
    `etcd-cluster:${getTopLevelSetting(path)}` in secrets ||
    Object.values(secrets).some(
      (secret) =>
        (secret !== "" && value.includes(secret)) || secret.includes(JSON.stringify(value)),
    );
  return Object.entries(settings)
    .filter(isSecret)
    .map(([path]) => path);
}

function formatValue(path: string, value: string | undefined): string {
  if (value === undefined) return "unset";
  if (path.endsWith(".sha256")) return value.slice(0, 12);
  return /^[^\n"]+$/.test(value) ? value : JSON.stringify(value);
}

function formatSettingChanges(changes: readonly SettingChange[]): string {
  const listed = changes
    .slice(0, maxListedChanges)
    .map(({ path, from, to, isSecret }) =>
      isSecret ? path : `${path} from ${formatValue(path, from)} to ${formatValue(path, to)}`,
    );
  const more = changes.length - listed.length;
  return [...listed, ...(more > 0 ? [`and ${more} more`] : [])].join(", ");
}

function findEffect(path: string): string | undefined {
  return Object.entries(changeEffectBySetting).find(
    ([setting]) => path.startsWith(setting) && /^($|[.[])/.test(path.slice(setting.length)),
  )?.[1].kind;
}

function restartsEtcd({ path, from = "", to = "" }: SettingChange): boolean {
  // etcd restarts to trust other roots, but not when another of them signs.
  if (path === "rootAuthorities") return !(from.includes("+") && to.includes("+"));
  return findEffect(path) === "rolls" && !["size", "amiId", "artifacts.node.sha256"].includes(path);
}

function describeEffectOnMembers(changes: readonly SettingChange[], size: number): string {
  const sets = (path: string): boolean =>
    changes.some((each) => each.path === path && each.to !== undefined);
  const pace = size === 1 ? "so the cluster is down meanwhile" : "one at a time";
  if (sets("instanceType")) return `Members get new machines, ${pace}.`;
  const restarts = changes.some(restartsEtcd);
  if (sets("amiId")) {
    return `Members with another image get new machines${restarts ? " and the others restart" : ""}, ${pace}.`;
  }
  if (restarts) return `Members restart, ${pace}, and keep their machines.`;
  return sets("package.sha256")
    ? "Members keep their machines, and restart only if the package's changelog says so."
    : "No member restarts or gets a new machine.";
}

/** What may have changed unseen: the package of a release without a hash, and a secret image. */
function listHiddenChanges(before: RunDescription | undefined): SettingChange[] {
  if (before?.inputs === undefined) return [{ path: "package.sha256", from: "", to: "" }];
  return before.inputs["amiId"] === secretOutputMarker ? [{ path: "amiId", from: "", to: "" }] : [];
}

function describeEffectOnClients(
  changes: readonly SettingChange[],
  unfinishedChanges: readonly string[],
  lastCompleted: RunDescription | undefined,
): string | undefined {
  const before = { ...lastCompleted?.settings };
  const after = { ...before, ...Object.fromEntries(changes.map(({ path, to }) => [path, to])) };
  if (!takesAccessAway(before, after)) {
    // An unfinished run may have granted access, and its values are not recorded.
    return unfinishedChanges.some(isAccessSetting) ? "Clients may have to reconnect." : undefined;
  }
  const reset = turnsAccessControlOn(before, after)
    ? "Turning access control on first deletes all of etcd's users and roles, because any client could have made them. "
    : "";
  const effect = `${reset}This takes access away, so each member closes its clients' connections, and all clients have to reconnect.`;
  return [...changes, ...listHiddenChanges(lastCompleted)].some(
    ({ path }) => path === "package.sha256",
  )
    ? `${effect} If this run upgrades from 0.2 or older, the connections may stay open: then run \`etcd-cluster restart\` for each member.`
    : effect;
}

/** The message of a run that changes settings; undefined if it changes none. */
export function describeSettingChanges(
  changes: readonly SettingChange[],
  { unfinishedChanges = [], lastCompleted, memberNames }: ComparedState,
): string | undefined {
  const undone = unfinishedChanges.filter((path) => !changes.some((each) => each.path === path));
  const all = [...changes, ...undone.map((path) => ({ path, from: "", to: "" }))];
  if (all.length === 0) return undefined;
  const hasBastion = lastCompleted?.settings["bastion.create"] === "true";
  const touchesBastion = ({ path }: SettingChange): boolean =>
    findEffect(path) === "bastion" || ["machines.bootScript", "amiId"].includes(path);
  return [
    changes.length > 0 && `This run changes ${formatSettingChanges(changes)}.`,
    undone.length > 0 && `This run takes back an unfinished change of ${undone.join(", ")}.`,
    describeEffectOnMembers([...all, ...listHiddenChanges(lastCompleted)], memberNames.length),
    describeEffectOnClients(changes, unfinishedChanges, lastCompleted) ?? false,
    all.some(({ path }) => path === "size") && "Members join or leave, one at a time.",
    hasBastion && all.some(touchesBastion) && "The bastion may restart or be replaced.",
  ]
    .filter((sentence) => sentence !== false)
    .join(" ");
}

type ComparedState = Pick<
  RecordedClusterState,
  "lastCompleted" | "unfinishedChanges" | "memberNames"
>;

export function isRenewOnly(given = ""): boolean {
  return ["1", "true"].includes(given.trim().toLowerCase());
}

/** @param given the value of `ETCD_CLUSTER_RENEW_ONLY` */
export function checkRenewOnly(
  given: string,
  changes: readonly SettingChange[],
  { lastCompleted, unfinishedChanges }: ComparedState,
  isBehind: boolean,
): SettingProblem[] {
  const refuse = (rule: string, remedy: string): SettingProblem[] => [
    { path: renewOnlyVariable, value: given, rule, remedy },
  ];
  if (["", "0", "false"].includes(given.trim().toLowerCase())) return [];
  if (!isRenewOnly(given)) return refuse("1 or 0 is expected", "set it to 1, or unset it");
  const ordinaryUp = "let one `pulumi up` of the newest program finish without this variable";
  if (lastCompleted?.inputs === undefined) {
    return refuse("no completed run has recorded what this one must equal", ordinaryUp);
  }
  if (isBehind) return refuse("Pulumi's state is older than the cluster", ordinaryUp);
  if (unfinishedChanges?.length !== 0) {
    const what = unfinishedChanges?.join(", ") ?? "settings that it has not recorded";
    return refuse(`a run that changes ${what} has not finished`, ordinaryUp);
  }
  if (changes.length === 0) return [];
  return refuse(
    "this run may only renew certificates, but it differs from the last completed one",
    "update this copy of the program and its packages to what was deployed last, or deploy the change without this variable",
  ).map((problem) => ({
    ...problem,
    table: [`It would change ${formatSettingChanges(changes)}.`],
  }));
}
