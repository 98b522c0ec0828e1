/** Decides whether a run takes access away from a client, which makes the members close connections. */

import { KeyAccess } from "../../contract/access/accessControl.ts";
import type { FlatSettings } from "../settings/flatten.ts";

type Settings = Partial<FlatSettings>;

const caSettings = ["certificateAuthorities", "rootAuthorities"] as const;

/** Lists reading and writing apart, because two permissions may together replace one. */
function listPermissions(settings: Settings): { user: string; access: string; prefix: string }[] {
  return Object.entries(settings).flatMap(([path, prefix = ""]) => {
    const [, entry, user] = /^(accessControl\.users(.+)\[\d+\])\.prefix$/.exec(path) ?? [];
    if (entry === undefined || user === undefined) return [];
    const given = settings[`${entry}.access`];
    return [KeyAccess.read, KeyAccess.write]
      .filter((access) => given === access || given === KeyAccess.readwrite)
      .map((access) => ({ user, access, prefix }));
  });
}

export function turnsAccessControlOn(before: Settings, after: Settings): boolean {
  return before["accessControl.enabled"] !== "true" && after["accessControl.enabled"] === "true";
}

function narrowsPermissions(before: Settings, after: Settings): boolean {
  if (after["accessControl.enabled"] !== "true") return false;
  if (turnsAccessControlOn(before, after)) return true;
  // The logins of the JSON gateway are etcd users, which go with it.
  if (before["grpcGateway"] === "true" && after["grpcGateway"] !== "true") return true;
  const granted = listPermissions(after);
  return listPermissions(before).some(
    ({ user, access, prefix }) =>
      !granted.some(
        (each) => each.user === user && each.access === access && prefix.startsWith(each.prefix),
      ),
  );
}

export function takesAccessAway(before: Settings, after: Settings): boolean {
  const revokesKey = Object.entries(after).some(
    ([path, count]) =>
      path.startsWith("revokedClientKeys") && Number(count) > Number(before[path] ?? 0),
  );
  const dropsCa = caSettings.some(
    (path) => before[path]?.includes("+") === true && after[path]?.includes("+") !== true,
  );
  return revokesKey || dropsCa || narrowsPermissions(before, after);
}

/** Whether a setting can give a client access. */
export function isAccessSetting(path: string): boolean {
  return [...caSettings, "accessControl", "grpcGateway"].some((name) => path.startsWith(name));
}
