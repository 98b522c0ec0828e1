/** Tests the bastion's alarm against the lab's status checks. */

import { defineAlarms } from "../../../components/plan/monitoring/alarms.ts";
import { buildCloudWatchAlarms } from "../../../components/plan/monitoring/cloudWatchAlarms.ts";
import { resolveClusterOptions } from "../../../components/plan/settings/options.ts";
import { buildStatusCheckData } from "../../../lab/daemon/statusChecks.ts";
import { evaluateAlarmAt, MetricDataStore } from "../../../lab/front/alarmEvaluation.ts";
import type { DesiredLabState } from "../../../lab/world.ts";

type Condition = "well" | "stopped" | "failing" | "its zone is cut" | "another zone is cut";

const settings = resolveClusterOptions("etcd", { region: "eu-central-1", adminCidrs: [] });

function buildWorld(condition: Condition): DesiredLabState {
  const cutZones =
    condition === "its zone is cut" ? ["a"] : condition === "another zone is cut" ? ["b"] : [];
  const subnets = [{ id: "subnet-1", zone: "a" }];
  const desired = condition === "stopped" ? "stopped" : "running";
  return {
    vpcs: [{ cutZones, subnets, interfaces: [{ id: "eni-1", subnetId: "subnet-1" }] }],
    machines: [{ id: "i-1", interfaceIds: ["eni-1"], desired }],
  } as DesiredLabState;
}

/** The first and the last minute of the alarm's first hour in which it is raised. */
function findRaisedSpan(conditionAt: (minute: number) => Condition, delaySeconds = 0): number[] {
  const [built] = defineAlarms(settings)
    .filter(({ key }) => key === "bastion-down")
    .flatMap((row) => buildCloudWatchAlarms(row, settings));
  if (built === undefined) throw new Error("no alarm watches the bastion");
  const alarm = { ...built.alarm, dimensions: { InstanceId: "i-1" } };
  const store = new MetricDataStore();
  const raised: number[] = [];
  for (let minute = 0; minute < 60; minute += 1) {
    const condition = conditionAt(minute);
    const data = buildStatusCheckData(buildWorld(condition), new Date(minute * 60_000 + 30_000));
    store.add(
      condition === "failing" ? data.map((each) => ({ ...each, Value: 1 })) : data,
      delaySeconds,
    );
    if (evaluateAlarmAt(alarm, store, minute * 60, 0) === "ALARM") raised.push(minute);
  }
  return [...raised.slice(0, 1), ...raised.slice(-1)];
}

test.each([0, 120])("a new bastion, checked after two minutes and %i s late, is quiet", (delay) => {
  expect(findRaisedSpan((minute) => (minute < 2 ? "stopped" : "well"), delay)).toEqual([]);
});

test.each<[Condition, number, number[]]>([
  ["its zone is cut", 30, [22, 30]],
  ["stopped", 30, [22, 30]],
  ["failing", 30, [20, 30]],
  ["stopped", 19, []],
  ["another zone is cut", 30, []],
])("%s from minute 10 to %i: raised during %j", (condition, end, span) => {
  expect(findRaisedSpan((at) => (at >= 10 && at < end ? condition : "well"))).toEqual(span);
});

test("a cluster that creates no bastion has no such alarm", () => {
  const keys = defineAlarms({ ...settings, bastion: { create: false } }).map(({ key }) => key);
  expect(keys).not.toContain("bastion-down");
});
