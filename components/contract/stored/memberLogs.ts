/**
 * The logs that members upload from their systemd journals. An object is gzipped text, in lines of
 * `<Unix milliseconds> <unit> <text>`. A minute without lines gives an object without lines.
 */

import { bucketKeys } from "../names/storage.ts";

/** The systemd units in a member's logs, by the names that `logs --unit` takes. */
export const systemdUnitsByAlias: ReadonlyMap<string, string> = new Map([
  ["etcd", "etcd.service"],
  ["agent", "agent-boot.service"],
  ["upkeep", "etcd-upkeep.service"],
  ["volume", "var-lib-etcd.mount"],
  // One process runs all of cloud-init's stages, so the stages' own units have no output.
  ["boot", "cloud-init-main.service"],
  ["script", "boot-script.service"],
]);

export const aliasesByUnit = new Map([...systemdUnitsByAlias].map(([key, unit]) => [unit, key]));

/** `kernel` stands for the kernel's warnings, which belong to no unit. */
export const allLogUnits: readonly string[] = [...systemdUnitsByAlias.keys(), "kernel"];

/** The unit of the line that says how many lines an upload leaves out. */
export const noteUnit = "note";

/** The unit of the line that lists the units which that note concerns. Without one, it is all. */
export const notedUnitsUnit = "noted";

/** The most that an upload holds before compression. */
export const maxLogUploadBytes = 2 * 2 ** 20;

/** Builds journalctl's matches for units. Unlike `--unit`, these can include the kernel. */
export function buildJournalMatches(aliases: readonly string[]): string[] {
  const matches = aliases.map((alias) => {
    const unit = systemdUnitsByAlias.get(alias);
    return unit === undefined
      ? "_TRANSPORT=kernel PRIORITY=0 PRIORITY=1 PRIORITY=2 PRIORITY=3 PRIORITY=4"
      : `_SYSTEMD_UNIT=${unit} + UNIT=${unit} _PID=1 + OBJECT_SYSTEMD_UNIT=${unit} _UID=0`;
  });
  return matches.join(" + ").split(" ");
}

/** Unix milliseconds. A period includes `since`, but not `until`. */
export interface LogPeriod {
  readonly since: number;
  readonly until: number;
}

/** What an object's key says, so that a listing shows the gaps, and the objects worth reading. */
export interface LogObjectName extends LogPeriod {
  readonly instanceId: string;
  readonly units: readonly string[];
}

/** Keys sort by the end of their period. */
export const buildLogKeyPrefix = (member: string, until: number): string =>
  `${bucketKeys.logs(member)}${new Date(until).toISOString()}`;

export function buildLogKey(member: string, name: LogObjectName): string {
  const words = [`${name.until - name.since}ms`, name.instanceId, ...name.units];
  return `${buildLogKeyPrefix(member, name.until)}_${words.join("_")}.gz`;
}

export function parseLogKey(key: string): LogObjectName | undefined {
  const pattern = /^logs\/m\d\/([\d:.T-]{23}Z)_(\d{1,12})ms_(i-[0-9a-f]+)((?:_[a-z]+)*)\.gz$/;
  const [, time = "", ms, instanceId = "", units = ""] = pattern.exec(key) ?? [];
  const until = Date.parse(time);
  if (Number.isNaN(until)) return undefined;
  return { since: until - Number(ms), until, instanceId, units: units.split("_").slice(1) };
}
