/** Sums a run up for its reviewer: first what clients will notice, and then what changes. */

import { cidrContainsCidr, parseCidr } from "../network/ipv4.ts";
import { isAccessSetting, takesAccessAway, turnsAccessControlOn } from "./accessChanges.ts";
import { listChangeLines, subtractItems } from "./changeLines.ts";
import { changeEffectBySetting } from "./immutableSettings.ts";
import type { RunDescription } from "./runRecords.ts";
import {
  hasChanged,
  secretOutputMarker,
  type ComparedSetting,
  type ComparedState,
} from "./settingChanges.ts";

function isBelow(path: string, setting: string): boolean {
  return path.startsWith(setting) && /^($|[.[])/.test(path.slice(setting.length));
}

function findEffect(path: string): string | undefined {
  return Object.entries(changeEffectBySetting).find(([setting]) => isBelow(path, setting))?.[1]
    .kind;
}

function restartsEtcd({ path, from = "", to = "" }: ComparedSetting): boolean {
  // etcd restarts to trust other roots, but not when another of them signs.
  if (path === "rootAuthorities") return !(from.includes("+") && to.includes("+"));
  return findEffect(path) === "rolls" && !["size", "amiId", "artifacts.node.sha256"].includes(path);
}

function setsValue(changes: readonly ComparedSetting[], path: string): boolean {
  return changes.some((each) => each.path === path && each.to !== undefined);
}

/** Undefined if every etcd keeps running. */
function describeEffectOnMembers(
  changes: readonly ComparedSetting[],
  size: number,
): string | undefined {
  const pace =
    size === 1 ? "so the cluster is down meanwhile" : "one at a time, so their clients reconnect";
  if (setsValue(changes, "instanceType")) return `Members get new machines, ${pace}.`;
  const restarts = changes.some(restartsEtcd);
  if (setsValue(changes, "amiId")) {
    return `Members with another image get new machines${restarts ? " and the others restart" : ""}, ${pace}.`;
  }
  if (restarts) return `Members restart on their machines, ${pace}.`;
  return setsValue(changes, "package.sha256")
    ? "Members keep their machines, and restart only if the package's changelog says so."
    : undefined;
}

/** What may have changed unseen: the package of a release without a hash, and a secret image. */
function listHiddenChanges(before: RunDescription | undefined): ComparedSetting[] {
  if (before?.inputs === undefined) return [{ path: "package.sha256", from: "", to: "" }];
  return before.inputs["amiId"] === secretOutputMarker ? [{ path: "amiId", from: "", to: "" }] : [];
}

/** The settings whose values clients use to reach the cluster. */
const routeSettings = [
  "clientCidrs",
  "domain",
  "endpointNames",
  "grpcGateway",
  "hostedZone",
  "loadBalancer",
  "machines.securityGroupIds",
];

function containsRange(outer: string, inner: string): boolean {
  const [wider, narrower] = [parseCidr(outer), parseCidr(inner)];
  return wider !== undefined && narrower !== undefined && cidrContainsCidr(wider, narrower);
}

function dropsRoute(setting: string, compared: readonly ComparedSetting[]): boolean {
  const own = compared.filter(({ path }) => isBelow(path, setting));
  const before = own.flatMap(({ from }) => from ?? []);
  const after = own.flatMap(({ to }) => to ?? []);
  // Without `hostedZone`, the names are in a zone of the cluster's own.
  if (setting === "hostedZone") return own.some(hasChanged) && !before.includes("none");
  return subtractItems(before, after).some(
    (dropped) => dropped !== "false" && !after.some((kept) => containsRange(kept, dropped)),
  );
}

/** An unfinished run's values are not recorded, so this one may take any of them back. */
function describeLostRoutes(
  compared: readonly ComparedSetting[],
  unfinishedChanges: readonly string[],
): string | undefined {
  const lost = routeSettings.filter(
    (setting) =>
      dropsRoute(setting, compared) || unfinishedChanges.some((path) => isBelow(path, setting)),
  );
  return lost.length === 0
    ? undefined
    : `Clients that rely on the earlier ${lost.join(" or ")} may no longer reach the cluster.`;
}

/** The message of a run that changes settings; undefined if it changes none. */
export function summarizeRun(
  compared: readonly ComparedSetting[],
  state: ComparedState,
): string | undefined {
  const { unfinishedChanges = [], lastCompleted, memberNames } = state;
  const changes = compared.filter(hasChanged);
  const undone = unfinishedChanges.filter((path) => !changes.some((each) => each.path === path));
  const known = [...changes, ...undone.map((path) => ({ path, from: "", to: "" }))];
  if (known.length === 0) return undefined;
  const all = [...known, ...listHiddenChanges(lastCompleted)];
  const before = Object.fromEntries(compared.map(({ path, from }) => [path, from]));
  const after = Object.fromEntries(compared.map(({ path, to }) => [path, to]));
  const closesConnections = takesAccessAway(before, after);
  const effects = [
    closesConnections && "This run takes access away, so all clients have to reconnect.",
    // An unfinished run may have granted access, and its values are not recorded.
    !closesConnections &&
      (state.unfinishedChanges?.some(isAccessSetting) ?? true) &&
      "Clients may have to reconnect.",
    turnsAccessControlOn(after, before) && "Every client certificate gets full access.",
    describeLostRoutes(compared, unfinishedChanges),
    describeEffectOnMembers(all, memberNames.length),
    setsValue(all, "size") &&
      "Members join or leave, one at a time, so the clients' endpoints change.",
  ].filter((sentence) => typeof sentence === "string");
  const hasBastion = lastCompleted?.settings["bastion.create"] === "true";
  const touchesBastion = ({ path }: ComparedSetting): boolean =>
    findEffect(path) === "bastion" || ["machines.bootScript", "amiId"].includes(path);
  const notes = [
    undone.length > 0 && `This run takes back an unfinished change of ${undone.join(", ")}.`,
    turnsAccessControlOn(before, after) &&
      "Turning access control on first deletes all of etcd's users and roles, because any client could have made them.",
    closesConnections &&
      setsValue(all, "package.sha256") &&
      "If this run upgrades from 0.2 or older, the connections may stay open: then run `etcd-cluster restart` for each member.",
    hasBastion && known.some(touchesBastion) && "The bastion may restart or be replaced.",
    known.some(({ path }) => isBelow(path, "tags")) &&
      !setsValue(all, "instanceType") &&
      "A member's machine and root disk keep their tags until the machine is replaced, as by `etcd-cluster replace`.",
  ].filter((sentence) => sentence !== false);
  return [
    effects.join(" ") ||
      "Clients keep their connections: no member restarts or gets a new machine.",
    ...listChangeLines(compared).map((line) => `  ${line}`),
    ...notes,
  ].join("\n");
}
