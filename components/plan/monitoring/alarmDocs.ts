/** Makes the runbooks' list of alarms from the table; scripts/build/alarms.mjs puts it into docs/operations.md. */

import type { Alarm, AlarmBasis } from "./alarm.ts";
import { alarms } from "./alarms.ts";
import { resolveOptions } from "../settings/options.ts";
import { prometheusRules } from "./prometheusRules.ts";

/** Comments around the list in docs/operations.md. */
const marks = {
  begin: "<!-- alarms: written by scripts/build/alarms.mjs -->",
  end: "<!-- /alarms -->",
} as const;

/** Three members with the default settings; the documentation gives the figures for these. */
const documented: AlarmBasis = resolveOptions("etcd", { region: "eu-central-1", adminCidrs: [] });

function duration(seconds: number): string {
  const [amount, unit] =
    seconds % 3600 === 0
      ? [seconds / 3600, "hour"]
      : [Math.round((10 * seconds) / 60) / 10, "minute"];
  return `${amount} ${unit}${amount === 1 ? "" : "s"}`;
}

function figure({ threshold, unit }: Pick<Alarm, "threshold" | "unit">): string {
  switch (unit) {
    case "bytes":
      return `${threshold / 2 ** 30} GiB`;
    case "s":
      return duration(threshold);
    default:
      // A percentile's unit says what it is a percentile of.
      return threshold === 0 ? "0" : `${threshold} ${unit.replace(/,.*/, "")}`;
  }
}

/** When it is raised. The statistic and the number of periods are in CloudWatch. */
function condition({
  metric,
  comparison,
  expected,
  periodSeconds,
  periods,
  ...alarm
}: Alarm): string {
  const words = { "<": "is below", ">": "is above", ">=": "is at least" } as const;
  const wrong = comparison === "<" ? "no" : "yes";
  const is =
    expected !== undefined
      ? `is not ${expected}`
      : alarm.unit === "no or yes"
        ? `is "${wrong}"`
        : `${words[comparison]} ${figure(alarm)}`;
  const during = alarm.unit.startsWith("in ") ? "" : ` for ${duration(periods * periodSeconds)}`;
  return `\`${metric}\` ${is}${during}`;
}

/**
 * Turns references to pages of docs/ into links: `docs/membership.md`, `docs/runbooks/diagnose.md#no-machine-starts`.
 */
function linked(text: string): string {
  return text.replace(
    /docs\/([\w/-]+\.md)(?:#([a-z-]+))?/g,
    (address, page: string, anchor?: string) => {
      const words = anchor?.replaceAll("-", " ").replace("a members ", "a member's ") ?? page;
      return `[${words}](${address.slice("docs/".length)})`;
    },
  );
}

/** One runbook per alarm. */
function alarmDocs(basis: AlarmBasis = documented): string {
  return alarms(basis)
    .flatMap((row) => [
      `#### ${row.key}`,
      "",
      `${row.meaning} (${row.severity}: ${condition(row)})`,
      "",
      linked(row.action),
      "",
    ])
    .join("\n")
    .trimEnd();
}

/**
 * Prometheus's rules, for the same example.
 *
 * @public loaded by scripts/build/alarms.mjs
 */
export function exampleRules(): string {
  return prometheusRules(documented);
}

/** A page with a new list. */
export function withAlarmDocs(page: string): string {
  const [head, rest] = page.split(marks.begin);
  const [, tail] = rest?.split(marks.end) ?? [];
  if (head === undefined || tail === undefined) {
    throw new Error(`the page has no ${marks.begin} … ${marks.end}`);
  }
  return `${head}${marks.begin}\n\n${alarmDocs()}\n\n${marks.end}${tail}`;
}
