/** What a run costs, by the prices of docs/costs.md. Pure. */

import { bill } from "../build/costs/bill.ts";
import type { Counted } from "../build/costs/count.ts";
import { hoursPerMonth } from "../build/costs/prices.ts";
import { sizes, types } from "./settings.ts";
import { minutesOfAll } from "./stepList.ts";

const members = Array.from({ length: sizes.last }, () => types.member);

/** The billed resources of the cluster at its largest. A test compares them with what the program registers. */
export const counted: Counted = {
  members,
  bastions: [types.bastion],
  rootDisksGiB: [...members, types.bastion].map(() => 8),
  volumes: members.map(() => ({ type: "gp3", size: 10, iops: 3000, throughput: 125 })),
  natGateways: 1,
  publicAddresses: 2,
  endpointZones: 0,
  balancers: 1,
  keys: 1,
  parameters: 21,
  zones: 1,
  alarms: 28,
  alarmMetrics: 32,
  dashboards: 1,
  copies: 0,
  keepDays: 30,
  markedDays: 7,
  thinnedDays: 3,
};

/** Hours of a run, rounded up: AWS bills a NAT gateway and a balancer for every started hour. */
export const hours = Math.ceil(minutesOfAll / 60);

/** US dollars of a run: a month's bill of the cluster at its largest, for the hours that it exists. */
export function estimatedUsd(): number {
  const usage = { databaseGiB: 0.01, writtenGB: 1, balancedGB: 1, secondsWritten: 100 };
  const agents = {
    metricsPerMember: 20,
    metricsPerCluster: 5,
    backupsPerDay: 14,
    backupsStored: 1000,
    logDays: 41,
  };
  const month = bill(counted, usage, agents).reduce((sum, { usd }) => sum + usd, 0);
  return (month / hoursPerMonth) * hours;
}
