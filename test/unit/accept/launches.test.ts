/** Tests how `etcd-cluster accept` reads a group's activities. */

import type { Activity } from "@aws-sdk/client-auto-scaling";

import { measureReplacementLaunches } from "../../../scripts/accept/launches.ts";

const at = (second: number): Date => new Date(1e12 + second * 1000);

function launch(from: number, to: number | undefined, StatusCode: string): Activity {
  return {
    ActivityId: "",
    AutoScalingGroupName: "",
    Cause: "",
    StatusCode,
    Description: "Launching a new EC2 instance",
    StartTime: at(from),
    EndTime: to === undefined ? undefined : at(to),
  } as Activity;
}

test("none before the group has tried", () => {
  const ending = { ...launch(3, 4, "Successful"), Description: "Terminating EC2 instance: i-1" };
  expect(measureReplacementLaunches(at(0), [ending, launch(-9, -3, "Successful")])).toEqual({});
});

test("refused launches and the successful one, newest first as AWS lists them", () => {
  const activities = [
    launch(95, 107, "Successful"),
    launch(35, 36, "Failed"),
    launch(20, 21, "Failed"),
    launch(-500, -480, "Successful"),
  ];
  expect(measureReplacementLaunches(at(0), activities)).toEqual({
    launchBegun: 20,
    launchesFailed: 2,
    launchRetried: 60,
    launched: 12,
  });
});

test("no duration for a launch that is still running", () => {
  expect(measureReplacementLaunches(at(0), [launch(5, undefined, "InProgress")])).toEqual({
    launchBegun: 5,
    launchesFailed: 0,
  });
});
