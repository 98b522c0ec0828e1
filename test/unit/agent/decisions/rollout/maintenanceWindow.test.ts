/** Tests the maintenance window, from the text that people type to the times when it is open. */

import { parseMaintenanceWindow } from "../../../../../components/plan/settings/maintenanceWindow.ts";
import { resolveClusterOptions } from "../../../../../components/plan/settings/options.ts";
import { validateMachineSettings } from "../../../../../components/plan/settings/validateMachines.ts";
import { findWindowStart } from "../../../../../scripts/agent/decisions/rollout/maintenanceWindow.ts";
import {
  planDefragmentation,
  type UpkeepFacts,
} from "../../../../../scripts/agent/decisions/upkeep/upkeepPlan.ts";

/** 3 January 2027 is a Sunday. */
const at = (dayAndTime: string) => Date.parse(`2027-01-${dayAndTime}Z`);

it.each([
  ["sun 02:00-05:00", [0], 120, 180],
  ["sunday  2:00 – 5:00 utc", [0], 120, 180],
  ["thurs, tue,tue 23:30-00:30", [2, 4], 1410, 60],
  ["daily 00:00-24:00", [0, 1, 2, 3, 4, 5, 6], 0, 1440],
  ["03:00-04:00", [0, 1, 2, 3, 4, 5, 6], 180, 60],
  ["sun:02:00-sun:05:00", [0], 120, 180],
  ["sat:23:30-sun:00:30", [6], 1410, 60],
  ["sun 02:00 - mon 02:00", [0], 120, 1440],
  ["mon-fri 02:00-04:00", [1, 2, 3, 4, 5], 120, 120],
  ["fri – mon, wed 02:00—04:00 (utc)", [0, 1, 3, 5, 6], 120, 120],
  ["mon..wed 02:00 to 04:00z", [1, 2, 3], 120, 120],
  ["weekdays 02:00-04:00", [1, 2, 3, 4, 5], 120, 120],
  ["saturdays and sundays 02:00-04:00 gmt", [0, 6], 120, 120],
])("%s is understood", (text, days, startMinute, minutes) => {
  expect(parseMaintenanceWindow(text)).toEqual({ days, startMinute, minutes });
});

it.each([
  ["", /a list of weekdays and a period/],
  ["sun", /a list of weekdays and a period/],
  ["s 02:00-05:00", /a day is an English name/],
  ["mon-wed-fri 02:00-05:00", /a day is an English name/],
  ["sun:02:00-son:05:00", /a day is an English name/],
  ["sat,sun 23:00-mon 02:00", /starts on a single day/],
  ["sun 02:00-02:59", /it lasts 59 minutes/],
  ["sun:02:00-sun:02:30", /it lasts 30 minutes/],
  ["sun 02:00-02:00", /it lasts 0 minutes/],
  ["sun:02:00-mon:02:01", /24 hours at most/],
  ["sun:23:00-sun:01:00", /24 hours at most/],
  ["sun 02:00-24:30", /on the 24-hour clock/],
  ["sun 02:00-05:00 cet", /in UTC/],
  ["sun 02:00-05:00 utc+1", /in UTC/],
  ["sun 2:00-5:00 pm", /on the 24-hour clock/],
])("%j is refused: %s", (maintenanceWindow, rule) => {
  const options = resolveClusterOptions("dev", { region: "eu-central-1", maintenanceWindow });
  const problems = validateMachineSettings(options);
  expect(problems.map(({ path, value }) => [path, value])).toEqual([
    ["maintenanceWindow", maintenanceWindow],
  ]);
  expect(problems[0]?.rule).toMatch(rule);
});

it.each([
  ["sun 02:00-05:00", "03T01:59:59", undefined],
  ["sun 02:00-05:00", "03T02:00", "03T02:00"],
  ["sun 02:00-05:00", "10T04:59:59", "10T02:00"],
  ["sun 02:00-05:00", "03T05:00", undefined],
  ["sun 02:00-05:00", "04T03:00", undefined],
  ["sat 23:00-01:00", "03T00:30", "02T23:00"],
  ["sat 23:00-01:00", "02T00:30", undefined],
])("%s, at %s, is open since %s", (text, now, since) => {
  expect(findWindowStart(parseMaintenanceWindow(text), at(now))).toBe(since && at(since));
});

it.each([
  ["", "04T12:00", 200, "defragment"],
  ["sun 02:00-05:00", "03T02:00", 200, "defragment"],
  ["sun 02:00-05:00", "04T12:00", 799, "idle"],
  ["sun 02:00-05:00", "04T12:00", 800, "defragment"],
])("with the window %j, at %s, %d of 1000 MB mean: %s", (text, now, megabytes, kind) => {
  const status = { id: "1", leader: "1", dbSizeBytes: megabytes * 1e6, dbInUseBytes: 0 };
  const own = { name: "m1", healthy: true, status };
  const config = {
    maintenanceWindow: parseMaintenanceWindow(text),
    etcd: { environment: { ETCD_QUOTA_BACKEND_BYTES: "1000000000" } },
  };
  const facts = {
    config,
    own,
    members: [own],
    alarms: [],
    marker: { generation: 1 },
    now: at(now),
  };
  const history = {
    defragmentedAt: {},
    oversized: { m1: { dbBytes: status.dbSizeBytes, since: 0 } },
  };
  expect(planDefragmentation(facts as unknown as UpkeepFacts, history).kind).toBe(kind);
});
