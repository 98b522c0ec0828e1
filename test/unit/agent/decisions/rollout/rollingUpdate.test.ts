/** Tests when a member may restart. */

import fc from "fast-check";

import type { ClusterRecord } from "../../../../../scripts/agent/cluster/record.ts";
import {
  maxCaughtUpLagEntries,
  decideMemberUpdate,
  type MemberChange,
  type MemberUpdateDecision,
  type MemberUpdateFacts,
  type PeerStatus,
} from "../../../../../scripts/agent/decisions/rollout/rollingUpdate.ts";

const names = ["m1", "m2", "m3"];

function recordOf(members: readonly string[]): ClusterRecord {
  return {
    clusterUid: "5b0e0c0e-1f0a-4a8e-9d2c-0d9d3c1f2a3b",
    generation: 2,
    token: "etcd-2",
    epoch: 5,
    phase: "open",
    initial: [...members],
    roster: members.map((name) => ({
      name,
      address: `10.42.0.1${name.slice(1)}`,
      volumeId: `vol-0000000${name.slice(1)}`,
      used: true,
    })),
    joined: [...members],
    formed: true,
    source: { kind: "new" },
    earlierSources: [],
    nonce: "0f8fad5b-d9cb-469f-a165-70867728950e",
  };
}

const idOf = (name: string): string => `a${name.slice(1)}`;

function voiceOf(name: string, version = "3.6.14"): PeerStatus {
  return {
    id: idOf(name),
    clusterId: "c1",
    version,
    leader: "a2",
    isLearner: false,
    committed: 9000n,
    applied: 9000n,
    alarms: [],
  };
}

const change: MemberChange = {
  restart: true,
  version: { from: "3.6.14", to: "3.6.14" },
  moreQuota: false,
  grows: false,
  certificates: false,
};

/** All members are healthy, and m1 is to restart. */
function facts(
  over: Partial<MemberUpdateFacts> = {},
  members: readonly string[] = names,
): MemberUpdateFacts {
  return {
    member: "m1",
    change,
    running: true,
    record: recordOf(members),
    generation: 2,
    list: members.map((name) => ({ id: idOf(name), name, isLearner: false })),
    voices: new Map(members.map((name) => [name, voiceOf(name)])),
    sizes: [],
    cluster: undefined,
    ...over,
  };
}

function voicesWith(
  name: string,
  over: Partial<PeerStatus> | { failure: string },
): MemberUpdateFacts["voices"] {
  const voices = new Map<string, PeerStatus | { failure: string }>(
    names.map((each) => [each, voiceOf(each)]),
  );
  voices.set(name, "failure" in over ? over : { ...voiceOf(name), ...over });
  return voices;
}

const words = (decision: MemberUpdateDecision): string =>
  decision.kind === "refuse"
    ? `refuse: ${decision.reason}`
    : decision.kind === "wait"
      ? `wait: ${decision.needs}`
      : decision.kind;

test.each<[string, Partial<MemberChange>]>([
  ["another agent", {}],
  ["a larger volume", { grows: true }],
])("%s stops nothing, but still waits until all members are healthy", (_, over) => {
  const quiet = { ...change, restart: false, ...over };
  const sick = voicesWith("m3", { failure: "refused" });
  const alarmed = voicesWith("m2", { alarms: [{ memberId: "a3", kind: "Corrupt" }] });
  const learner = names.map((name) => ({ id: idOf(name), name, isLearner: name === "m3" }));
  expect(decideMemberUpdate(facts({ change: quiet })).kind).toBe("apply");
  expect(words(decideMemberUpdate(facts({ change: quiet, voices: sick })))).toMatch(
    /^wait: m3, which is not/,
  );
  expect(words(decideMemberUpdate(facts({ change: quiet, voices: alarmed })))).toMatch(
    /^refuse: m2 reports the alarm CORR/,
  );
  expect(words(decideMemberUpdate(facts({ change: quiet, list: learner })))).toMatch(
    /^wait: m3, a learner/,
  );
  const alone = { voices: new Map([["m1", { ...voiceOf("m1"), leader: "a1" }]]) };
  expect(decideMemberUpdate(facts({ ...alone, change: quiet }, ["m1"]))).toEqual({
    kind: "apply",
    outage: false,
  });
});

test("all members are healthy: it is this one's turn", () => {
  expect(decideMemberUpdate(facts())).toEqual({ kind: "apply", outage: false });
});

test("the only member restarts, with an outage", () => {
  const alone = facts({ voices: new Map([["m1", { ...voiceOf("m1"), leader: "a1" }]]) }, ["m1"]);
  expect(decideMemberUpdate(alone)).toEqual({ kind: "apply", outage: true });
});

test.each<[string, Partial<MemberUpdateFacts>, string]>([
  [
    "roll call",
    { record: { ...recordOf(names), phase: "rollCall" } },
    "refuse: a roll call is under way",
  ],
  ["not formed", { record: { ...recordOf(names), formed: false } }, "refuse: generation 2 has not"],
  ["an older generation's data", { generation: 1 }, "refuse: the data of m1 is of generation 1"],
  [
    "a removal is under way",
    {
      record: {
        ...recordOf(names),
        roster: recordOf(names).roster.map((each) =>
          each.name === "m3" ? { ...each, leaving: true } : each,
        ),
      },
    },
    "refuse: m3 is being removed",
  ],
  ["no quorum", { list: { failure: "deadline" } }, "wait: a quorum to confirm"],
  [
    "another is down",
    { voices: voicesWith("m3", { failure: "refused" }) },
    "wait: m3, which is not healthy: refused",
  ],
  [
    "an alarm",
    { voices: voicesWith("m2", { alarms: [{ memberId: "a3", kind: "Corrupt" }] }) },
    "refuse: m2 reports the alarm CORRUPT of member a3",
  ],
  [
    "a learner",
    { list: names.map((name) => ({ id: idOf(name), name, isLearner: name === "m3" })) },
    "wait: m3, a learner",
  ],
  [
    "a member that the roster does not know",
    {
      list: [
        ...names.map((name) => ({ id: idOf(name), name, isLearner: false })),
        { id: "a9", isLearner: false },
      ],
    },
    "refuse: etcd has a member a9",
  ],
  [
    "a member that etcd's list does not have",
    { list: names.slice(0, 2).map((name) => ({ id: idOf(name), name, isLearner: false })) },
    "wait: m3 to have one entry in etcd's member list; it has 0",
  ],
  ["an older id", { voices: voicesWith("m3", { id: "b3" }) }, "wait: m3 to run with its id"],
  [
    "another cluster",
    { voices: voicesWith("m2", { clusterId: "c2" }) },
    "refuse: m2 is in cluster c2, not in c1",
  ],
  ["no leader", { voices: voicesWith("m3", { leader: undefined }) }, "wait: m3 and m1 to agree"],
  [
    "one is behind",
    { voices: voicesWith("m3", { applied: 9000n - maxCaughtUpLagEntries - 1n }) },
    "wait: m3 to catch up: it is 5001 entries behind",
  ],
  [
    "itself does not answer",
    { voices: voicesWith("m1", { failure: "deadline" }) },
    "wait: etcd on m1 to answer: deadline",
  ],
])("%s", (_, over, expected) => {
  expect(words(decideMemberUpdate(facts(over)))).toContain(expected);
});

test("a member that lags by a moment's writes is close enough", () => {
  const voices = voicesWith("m3", { applied: 9000n - maxCaughtUpLagEntries });
  expect(decideMemberUpdate(facts({ voices })).kind).toBe("apply");
});

describe("changes that need no turn", () => {
  const broken: Partial<MemberUpdateFacts> = {
    voices: voicesWith("m3", { failure: "refused" }),
    record: { ...recordOf(names), phase: "rollCall" },
  };

  const certificates = { ...change, restart: false, certificates: true };

  test("certificates alone: regardless of the other members", () => {
    expect(decideMemberUpdate(facts({ ...broken, change: certificates })).kind).toBe("apply");
  });

  test("certificates that are not valid yet wait, unless etcd is down", () => {
    for (const early of [certificates, { ...change, certificates: true }]) {
      const late = { change: { ...early, validFrom: "2026-12-22T10:03:12.000Z" } };
      expect(words(decideMemberUpdate(facts(late)))).toBe(
        "wait: its new certificates, which become valid at 2026-12-22T10:03:12.000Z: the clock of the machine that made them is ahead",
      );
      expect(decideMemberUpdate(facts({ ...late, running: false })).kind).toBe("apply");
    }
  });

  test.each<[string, Partial<MemberChange>]>([
    ["with another setting, version or root", { restart: true }],
    ["with another machine", { machine: "image" }],
  ])("certificates %s are a change like any other", (_, over) => {
    expect(
      decideMemberUpdate(facts({ ...broken, change: { ...certificates, ...over } })).kind,
    ).toBe("refuse");
  });

  test("another machine is a restart", () => {
    const replaced = { ...change, restart: false, machine: "instance type" };
    expect(decideMemberUpdate(facts({ ...broken, change: replaced })).kind).toBe("refuse");
  });

  test("its own etcd is down: at once, but never to another minor version", () => {
    const down = { ...broken, running: false };
    expect(decideMemberUpdate(facts(down)).kind).toBe("apply");
    const skip = { ...change, version: { from: "3.5.35", to: "3.7.3" } };
    expect(words(decideMemberUpdate(facts({ ...down, change: skip })))).toMatch(
      /^refuse: it runs etcd 3.5.35/,
    );
  });

  test("its own etcd is down, and the cluster is of a newer minor: not down to an older one by itself", () => {
    const down = { ...change, version: { from: "3.7.3", to: "3.6.14" } };
    const at = (...versions: string[]) =>
      new Map<string, PeerStatus | { failure: string }>([
        ["m1", { failure: "refused" }],
        ...versions.map((version, index) => {
          const name = `m${index + 2}`;
          return [name, voiceOf(name, version)] as const;
        }),
      ]);
    const decide = (...versions: string[]): string =>
      words(decideMemberUpdate(facts({ running: false, change: down, voices: at(...versions) })));
    expect(decide("3.7.3", "3.7.3")).toMatch(/^refuse: m1 is down, and the others run 3\.7\.3/);
    expect(decide("3.7.3", "3.6.14")).toBe("apply");
    expect(decide()).toBe("apply");
  });

  test("a quota that any member's database does not fit is refused, even to a member that is down", () => {
    const lower = { ...change, lowerQuota: 2 ** 28 };
    const small = { name: "m1", dbBytes: 20_480, inUseBytes: 20_480 };
    const sizes = [small, { name: "m3", dbBytes: 280_000_000, inUseBytes: 279_000_000 }];
    for (const running of [true, false]) {
      expect(words(decideMemberUpdate(facts({ running, change: lower, sizes })))).toMatch(
        /^refuse: backendQuotaGiB is 0\.25 .* m3 has 268 MiB, of which 267 MiB are in use/,
      );
      expect(decideMemberUpdate(facts({ running, change: lower, sizes: [small] })).kind).toBe(
        "apply",
      );
      expect(decideMemberUpdate(facts({ running, sizes })).kind).toBe("apply");
    }
  });

  test("a larger quota is allowed during NOSPACE, and during no other alarm", () => {
    const clearNospace = { ...change, moreQuota: true };
    const full = voicesWith("m2", { alarms: [{ memberId: "a2", kind: "Nospace" }] });
    const corrupt = voicesWith("m2", { alarms: [{ memberId: "a2", kind: "Corrupt" }] });
    expect(decideMemberUpdate(facts({ voices: full })).kind).toBe("refuse");
    expect(decideMemberUpdate(facts({ voices: full, change: clearNospace })).kind).toBe("apply");
    expect(decideMemberUpdate(facts({ voices: corrupt, change: clearNospace })).kind).toBe(
      "refuse",
    );
  });
});

describe("versions", () => {
  const going = (
    from: string,
    to: string,
    over: Partial<MemberUpdateFacts> = {},
  ): MemberUpdateDecision =>
    decideMemberUpdate(
      facts({
        change: { ...change, version: { from, to } },
        voices: new Map(names.map((name) => [name, voiceOf(name, from)])),
        ...over,
      }),
    );

  test("up by one minor, when the cluster is of this one", () => {
    const cluster = { version: "3.6.0", storage: "3.6.0" };
    expect(going("3.6.14", "3.7.3", { cluster })).toEqual({ kind: "apply", outage: false });
  });

  test("running versions count: one member is older than its desired state says", () => {
    const voices = voicesWith("m3", { version: "3.5.35" });
    const cluster = { version: "3.5.0" };
    expect(words(going("3.6.14", "3.7.3", { cluster, voices }))).toMatch(
      /^refuse: m3 runs etcd 3\.5\.35: etcd can change by one minor version at a time/,
    );
  });

  test("an older patch than the next minor can take over from", () => {
    const cluster = { version: "3.6.0" };
    const voices = voicesWith("m2", { version: "3.6.10" });
    expect(words(going("3.6.14", "3.7.3", { cluster, voices }))).toMatch(/m2 runs etcd 3\.6\.10/);
  });

  test("all run 3.6, and etcd has not said so yet", () => {
    expect(words(going("3.6.14", "3.7.3", { cluster: { version: "3.5.0" } }))).toBe(
      "wait: etcd to raise the cluster's version from 3.5.0: all members run a newer one",
    );
  });

  test("the cluster's version is unknown", () => {
    expect(words(going("3.6.14", "3.7.3"))).toMatch(/^wait: etcd to report the cluster's version/);
  });

  test("down: etcd is told first, then waited for, then it goes", () => {
    const told = going("3.7.3", "3.6.14", { cluster: { version: "3.7.0", storage: "3.7.0" } });
    expect(told).toMatchObject({ kind: "apply", first: { kind: "enableDowngrade", to: "3.6" } });
    expect(
      words(
        going("3.7.3", "3.6.14", {
          cluster: { version: "3.7.0", storage: "3.7.0", downgrade: "3.6" },
        }),
      ),
    ).toBe("wait: etcd to downgrade the cluster from 3.7.0 to 3.6");
    expect(
      words(
        going("3.7.3", "3.6.14", {
          cluster: { version: "3.6.0", storage: "3.7.0", downgrade: "3.6" },
        }),
      ),
    ).toBe("wait: etcd to downgrade its database from 3.7.0 to 3.6");
    expect(
      going("3.7.3", "3.6.14", {
        cluster: { version: "3.6.0", storage: "3.6.0", downgrade: "3.6" },
      }),
    ).toEqual({ kind: "apply", outage: false });
  });

  test("back from an incomplete upgrade: without a downgrade", () => {
    const voices = voicesWith("m1", { version: "3.7.3" });
    expect(
      going("3.7.3", "3.6.14", { cluster: { version: "3.6.0", storage: "3.6.0" }, voices }),
    ).toEqual({ kind: "apply", outage: false });
  });

  test("up again while it goes down: that is taken back first", () => {
    const cluster = { version: "3.6.0", storage: "3.6.0", downgrade: "3.6" };
    expect(going("3.6.14", "3.7.3", { cluster })).toMatchObject({
      first: { kind: "cancelDowngrade", from: "3.6" },
    });
  });
});

test("with any facts: no restart unless a quorum of the others is proven healthy", () => {
  const anyVoice = (name: string) =>
    fc.oneof(
      fc.constant({ failure: "refused" }),
      fc.record({
        id: fc.constantFrom(idOf(name), "b1"),
        clusterId: fc.constantFrom("c1", "c1", "c2"),
        version: fc.constantFrom("3.5.35", "3.6.14", "3.7.3"),
        leader: fc.constantFrom("a1", "a2", undefined),
        isLearner: fc.constant(false),
        committed: fc.bigInt({ min: 0n, max: 20_000n }),
        applied: fc.bigInt({ min: 0n, max: 20_000n }),
        alarms: fc.constantFrom([], [], [{ memberId: "a1", kind: "Corrupt" }]),
      }),
    );
  const some = fc.record({
    size: fc.constantFrom(1, 3, 5),
    voices: fc.tuple(...["m1", "m2", "m3", "m4", "m5"].map(anyVoice)),
    learner: fc.integer({ min: 0, max: 9 }),
    missing: fc.integer({ min: 0, max: 9 }),
    phase: fc.constantFrom("open" as const, "rollCall" as const),
    to: fc.constantFrom("3.5.35", "3.6.14", "3.7.3"),
  });
  let applied = 0;
  fc.assert(
    fc.property(some, ({ size, voices, learner, missing, phase, to }) => {
      const members = ["m1", "m2", "m3", "m4", "m5"].slice(0, size);
      const given = facts(
        {
          record: { ...recordOf(members), phase },
          voices: new Map(members.map((name, at) => [name, voices[at] ?? { failure: "none" }])),
          list: members
            .map((name, at) => ({ id: idOf(name), name, isLearner: at === learner }))
            .filter((_, at) => at !== missing),
          change: { ...change, version: { from: "3.6.14", to } },
          cluster: { version: "3.6.0", storage: "3.6.0" },
        },
        members,
      );
      const decision = decideMemberUpdate(given);
      if (decision.kind !== "apply") return;
      applied += 1;
      const voicesOf = members.map((name) => given.voices.get(name) ?? { failure: "none" });
      const answers = voicesOf.flatMap((voice) => ("failure" in voice ? [] : [voice]));
      expect(phase).toBe("open");
      expect(answers).toHaveLength(size);
      expect(new Set(answers.map(({ clusterId }) => clusterId)).size).toBe(1);
      expect(new Set(answers.map(({ leader }) => leader)).size).toBe(1);
      expect(answers.flatMap(({ alarms }) => alarms)).toEqual([]);
      expect(learner >= size && missing >= size).toBe(true);
    }),
    { numRuns: 3000 },
  );
  expect(applied).toBeGreaterThan(20);
});

test("certificates that are not valid yet hold up only a change that installs them", () => {
  const early = { ...change, validFrom: "2030-01-01T00:00:00Z" };
  expect(decideMemberUpdate(facts({ change: early }))).toEqual({ kind: "apply", outage: false });
});

test("a patch of etcd 3.5, which reports no storage version, is applied", () => {
  const patch = { ...change, version: { from: "3.5.35", to: "3.5.36" } };
  const voices = new Map(names.map((name) => [name, voiceOf(name, "3.5.35")]));
  const decision = decideMemberUpdate(
    facts({ change: patch, voices, cluster: { version: "3.5.0" } }),
  );
  expect(decision).toEqual({ kind: "apply", outage: false });
});

test("a member that is down may be downgraded when no other answers", () => {
  const down = { ...change, version: { from: "3.7.3", to: "3.6.14" } };
  const voices = new Map(names.map((name) => [name, { failure: "refused" }]));
  const decision = decideMemberUpdate(facts({ change: down, running: false, voices }));
  expect(decision).toEqual({ kind: "apply", outage: false });
});

test("a member is behind by the highest index that any member has committed", () => {
  const voices = voicesWith("m2", {
    committed: 9001n + maxCaughtUpLagEntries,
    applied: 9001n + maxCaughtUpLagEntries,
  });
  expect(words(decideMemberUpdate(facts({ voices })))).toBe(
    "wait: m3 to catch up: it is 5001 entries behind",
  );
});
