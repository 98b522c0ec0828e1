/** Metrics for the agent's tests. */

import type { MemberMetricValues } from "../../../scripts/agent/upkeep/metrics.ts";

/** The metrics of a healthy member with no unknown values. */
export const knownFacts: MemberMetricValues = {
  cluster: "etcd",
  member: "m1",
  healthy: true,
  hasLeader: true,
  isLeader: false,
  dbBytes: 20_480,
  inUseBytes: 10_240,
  quotaBytes: 2 ** 31,
  noSpace: false,
  corrupt: false,
  possibleDataLoss: false,
  memoryUsedPercent: 40,
  backupAgeSeconds: 60,
  journalAgeSeconds: 1,
  drillAgeSeconds: 3600,
  drillOk: true,
  certificateDaysLeft: 300,
  rosterSeen: 3,
  rosterExpected: 3,
  memberCount: 3,
  clusterIdMismatch: 0,
  fsyncP99: 2,
  commitP99: 5,
  leaderChanges: 0,
  generation: 1,
  phase: "open",
  waits: [],
  distrusted: {},
};
