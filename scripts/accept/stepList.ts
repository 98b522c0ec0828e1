/** The steps of an acceptance run, with what each proves and roughly how long it takes on AWS. */

interface AcceptanceStepInfo {
  /** What the step does, as shown in the prompt and the report. */
  readonly does: string;
  /** What a pass of the step proves. */
  readonly proves: string;
  /** The step's duration on AWS: a guess, until a report provides a measurement. */
  readonly minutes: number;
}

/** The acceptance steps by name, in the order in which they run. */
export const acceptanceSteps = {
  up: {
    does: "`pulumi up` on an empty stack",
    proves: "AWS accepts every argument of every resource, and three members form one cluster",
    minutes: 10,
  },
  verify: {
    does: "verify every member",
    proves: "one cluster, one leader, linearizable reads and writes, equal data",
    minutes: 1,
  },
  alarms: {
    does: "watch the alarms until CloudWatch has evaluated all of them",
    proves: "a new cluster raises none, and its metrics arrive",
    minutes: 5,
  },
  again: {
    does: "`pulumi up` again",
    proves: "nothing changes without a changed setting",
    minutes: 2,
  },
  refresh: {
    does: "`pulumi refresh`, and another `pulumi up`",
    proves: "what AWS reports matches the program",
    minutes: 2,
  },
  doubts: {
    does: "probe behaviour that AWS does not document",
    proves: "the answers are in the table below",
    minutes: 4,
  },
  balancer: {
    does: "connect through the balancer while a follower leaves it and comes back",
    proves: "clients reach the members through it, and accept their certificates",
    minutes: 1,
  },
  template: {
    does: "change the members' launch templates",
    proves: "Auto Scaling accepts a new version while its network interface is in use",
    minutes: 2,
  },
  reboot: {
    does: "let a follower reboot, as after an update",
    proves: "the same machine comes back, finds its volume, and rejoins",
    minutes: 4,
  },
  machine: {
    does: "terminate a follower's machine",
    proves: "Auto Scaling launches a replacement, which rejoins as the same member with its data",
    minutes: 8,
  },
  volume: {
    does: "terminate a follower's machine and delete its volume",
    proves: "the member creates another volume and gets its data from the others",
    minutes: 10,
  },
  leader: {
    does: "freeze the leader's etcd",
    proves: "another member is elected leader",
    minutes: 1,
  },
  restore: {
    does: "take a backup, write more, and restore the backup",
    proves: "the backup's keys are back, and later ones are gone",
    minutes: 15,
  },
  grow: {
    does: "grow from three members to five",
    proves: "a running cluster accepts two more members",
    minutes: 10,
  },
  version: {
    does: "upgrade etcd, one member at a time",
    proves: "a running cluster can be upgraded",
    minutes: 10,
  },
  certificates: {
    does: "renew all certificates",
    proves: "m1 presents a new certificate, and every member is healthy",
    minutes: 4,
  },
  destroy: {
    does: "`pulumi destroy`",
    proves: "Pulumi has removed every resource in its state",
    minutes: 10,
  },
  left: {
    does: "search for leftover resources, by tag and by name",
    proves: "no resource is left",
    minutes: 1,
  },
} as const satisfies Readonly<Record<string, AcceptanceStepInfo>>;

export type AcceptanceStepName = keyof typeof acceptanceSteps;

export const acceptanceStepNames = Object.keys(acceptanceSteps) as AcceptanceStepName[];

export const totalAcceptanceMinutes = acceptanceStepNames.reduce(
  (sum, name) => sum + acceptanceSteps[name].minutes,
  0,
);
