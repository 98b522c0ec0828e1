/** Tests which changes of a running cluster are refused. */

import { staleStateMessage } from "../../../components/contract/access/authorities.ts";
import fc from "fast-check";

import {
  compareEtcdVersions,
  classifyVersionChange,
  defaultEtcdVersion,
} from "../../../components/contract/limits/etcdVersions.ts";
import {
  resolveEtcdVersion,
  listEtcdVersionWarnings,
  checkClusterTransition,
  type GuardedClusterSettings,
} from "../../../components/plan/changes/transition.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";

const shape: GuardedClusterSettings = {
  etcdVersion: "3.6.14",
  size: 3,
  volumeSizeGiB: 20,
  certificateAuthorities: "1",
  kmsKey: "",
  vpcCidr: "10.42.0.0/16",
  instanceType: "t3.small",
  bastionInstanceType: "t3.micro",
};

function problems(
  before: Partial<GuardedClusterSettings>,
  after: Partial<GuardedClusterSettings>,
): string[] {
  const recorded = { ...shape, anyProcessor: true, ...before };
  return checkClusterTransition(recorded, { ...shape, ...after }).map(
    ({ path, value, rule, remedy }) => `${path} ${String(value)}: ${rule}; ${remedy}`,
  );
}

describe("the version of etcd", () => {
  test("is the requested one; else the running one; else, for a new cluster, the default", () => {
    expect(resolveEtcdVersion("3.7.2", { etcdVersion: "3.6.14" }, "3.7.3")).toBe("3.7.2");
    expect(resolveEtcdVersion(undefined, { etcdVersion: "3.6.14" }, "3.7.3")).toBe("3.6.14");
    expect(resolveEtcdVersion(undefined, {}, "3.7.3")).toBe("3.7.3");
  });

  test.each([
    ["3.5.35", "3.5.36"],
    ["3.6.16", "3.6.17"],
    ["3.7.2", "3.7.3"],
  ])("a new or running cluster may have %s, with a warning", (below, floor) => {
    expect(checkClusterTransition({}, { ...shape, etcdVersion: below })).toEqual([]);
    expect(problems({ etcdVersion: below }, { etcdVersion: below })).toEqual([]);
    const ofPatch = (version: string) =>
      listEtcdVersionWarnings({ ...shape, etcdVersion: version }, false).filter((text) =>
        text.includes("recommended patch"),
      );
    expect(ofPatch(below)).toEqual([
      expect.stringMatching(`is ${floor}: .*; set etcdVersion to ${floor} or newer$`),
    ]);
    expect(ofPatch(floor)).toEqual([]);
    // The way back after an upgrade.
    expect(problems({ etcdVersion: floor }, { etcdVersion: below })).toEqual([]);
  });

  test.each([
    ["3.5.36", "3.5", "3.6.18, run `pulumi up`, then to " + defaultEtcdVersion],
    ["3.6.17", "3.6", defaultEtcdVersion],
    ["3.6.99", "3.6", defaultEtcdVersion],
  ])("%s gets a warning with the consequence and the remedy", (version, minor, steps) => {
    expect(listEtcdVersionWarnings({ ...shape, etcdVersion: version }, false)).toEqual([
      `etcdVersion is ${version}: on etcd ${minor}, one transaction that etcd refuses can make the members diverge, and lose acknowledged writes in the cluster or in a restore; 3.7 does not have this bug. It is accepted; to upgrade, set etcdVersion to ${steps}, and replace or remove artifacts.etcd if it is set (docs/runbooks/changes.md#upgrade)`,
    ]);
  });

  const listLeakWarnings = (etcdVersion: string, hasAccessControl: boolean) =>
    listEtcdVersionWarnings({ ...shape, etcdVersion }, hasAccessControl).filter((text) =>
      text.includes("other prefixes"),
    );

  test.each([
    ["3.5.33", "3.5.37"],
    ["3.5.36", "3.5.37"],
    ["3.6.14", "3.6.18"],
    ["3.6.17", "3.6.18"],
  ])(
    "%s leaks under access control; the remedy is %s, whose hashes are known",
    (version, fixed) => {
      expect(listLeakWarnings(version, true)).toEqual([
        expect.stringMatching(`upgrade to 3.7, or set etcdVersion to ${fixed}$`),
      ]);
      expect(listLeakWarnings(version, false)).toEqual([]);
      expect(Object.keys(publishedArchiveHashes).filter((file) => file.includes(fixed))).toEqual([
        `etcd-v${fixed}-linux-amd64.tar.gz`,
        `etcd-v${fixed}-linux-arm64.tar.gz`,
      ]);
    },
  );

  test.each(["3.5.37", "3.6.18", "3.6.100", "3.7.1"])("%s does not leak", (version) => {
    expect(listLeakWarnings(version, true)).toEqual([]);
  });

  test("the default gets no warning, even under access control", () => {
    expect(listEtcdVersionWarnings({ ...shape, etcdVersion: defaultEtcdVersion }, true)).toEqual(
      [],
    );
  });
});

describe("a change of shape", () => {
  test("without a previous state, everything is allowed", () => {
    expect(checkClusterTransition({}, { ...shape, etcdVersion: "3.6.17", size: 7 })).toEqual([]);
  });

  test("the same again", () => {
    expect(problems({}, {})).toEqual([]);
  });

  test("all problems come at once", () => {
    const wrong = checkClusterTransition(
      { etcdVersion: "3.5.35", size: 7, volumeSizeGiB: 40, certificateAuthorities: "1" },
      { ...shape, etcdVersion: "3.7.3", size: 1, certificateAuthorities: "2" },
    );
    expect(wrong.map(({ path }) => path)).toEqual([
      "etcdVersion",
      "size",
      "size",
      "volumeSizeGiB",
      "certificateAuthorities",
    ]);
  });

  test("size and version one after the other", () => {
    expect(problems({}, { size: 5, etcdVersion: "3.6.15" })).toEqual([
      "size 5: it changes from 3 while etcd goes from 3.6.14 to 3.6.15, and new members would start with a version that the others do not have yet; change one of them, run `pulumi up`, then change the other",
    ]);
    expect(
      checkClusterTransition(
        { size: 3, certificateAuthorities: "1" },
        { ...shape, etcdVersion: "3.6.17", size: 5 },
      ),
    ).toEqual([]);
    expect(
      checkClusterTransition({ etcdVersion: "3.6.13", certificateAuthorities: "1" }, shape),
    ).toEqual([]);
  });

  test("processor and version one after the other", () => {
    expect(problems({}, { instanceType: "t4g.small" })).toEqual([]);
    expect(problems({}, { instanceType: "t3.medium", etcdVersion: "3.6.15" })).toEqual([]);
    expect(problems({}, { instanceType: "t4g.small", etcdVersion: "3.6.15" })).toEqual([
      expect.stringMatching(/^instanceType t4g\.small: it changes from amd64 to arm64 while etcd/),
    ]);
  });

  test("another processor only when every agent supports it", () => {
    const graviton = { ...shape, instanceType: "t4g.small" };
    // Versions that did not remember the type had one processor only.
    for (const before of [shape, { ...shape, instanceType: undefined }]) {
      expect(checkClusterTransition(before, graviton)).toMatchObject([
        {
          path: "instanceType",
          rule: expect.stringContaining("which supports only amd64") as unknown,
          remedy: expect.stringContaining("`pulumi up` once with the present type") as unknown,
        },
      ]);
      expect(checkClusterTransition(before, shape)).toEqual([]);
    }
    // No run has finished: the type may be what kept it from finishing.
    expect(checkClusterTransition({ etcdVersion: "3.6.14" }, graviton)).toEqual([]);
  });

  test.each([
    [1, 3],
    [1, 7],
    [3, 5],
    [5, 3],
    [3, 1],
    [7, 5],
  ])("from %d members to %d: allowed", (before, after) => {
    expect(problems({ size: before }, { size: after })).toEqual([]);
  });

  test.each([
    [5, 1, 3],
    [7, 3, 5],
    [7, 1, 5],
  ])("from %d members to %d: refused in one step", (before, after, next) => {
    const [problem = ""] = problems({ size: before }, { size: after });
    expect(problem).toContain(`a cluster of ${before} can shrink only to ${next} in one step`);
    expect(problem).toContain(`go to ${next} first`);
  });

  test("volumes grow and do not shrink", () => {
    expect(problems({}, { volumeSizeGiB: 21 })).toEqual([]);
    expect(problems({}, { volumeSizeGiB: 19 })).toEqual([
      "volumeSizeGiB 19: the volumes have 20 GiB, and an EBS volume cannot shrink; choose 20 or more",
    ]);
  });
});

describe("a change of authorities", () => {
  test("a step at a time", () => {
    expect(problems({}, { certificateAuthorities: "1+2" })).toEqual([]);
    expect(problems({}, { certificateAuthorities: "2+1" })).toEqual([
      `certificateAuthorities 2+1: the cluster is at 1, and every step has to reach all members and clients before the next one: 1+2 comes next; set it to 1, or to 1+2 to begin a replacement. If the cluster is at 2+1 already, ${staleStateMessage}`,
    ]);
  });

  test("a cluster from before there was a root is left alone", () => {
    const { etcdVersion, size, volumeSizeGiB } = shape;
    const earlier = { etcdVersion, size, volumeSizeGiB };
    const [problem, ...more] = checkClusterTransition(earlier, shape);
    expect(more).toEqual([]);
    expect(problem).toMatchObject({
      path: "certificateAuthorities",
      value: "1",
      rule: expect.stringContaining("a single certificate authority without a root") as unknown,
    });
  });
});

describe("a change of version", () => {
  test.each([
    ["3.6.14", "3.6.14", "none"],
    ["3.6.14", "3.6.15", "patch"],
    ["3.6.15", "3.6.14", "patch"],
    ["3.5.35", "3.6.14", "up"],
    ["3.5.32", "3.6.14", "up"],
    ["3.6.14", "3.7.3", "up"],
    ["3.6.11", "3.7.3", "up"],
    ["3.7.3", "3.6.14", "down"],
    ["3.6.14", "3.5.35", "down"],
  ])("%s to %s: %s", (before, after, step) => {
    expect(classifyVersionChange(before, after)).toBe(step);
  });

  test.each([
    ["3.5.35", "3.7.3", "minor version at a time, and this is an upgrade from 3.5.35", "3.6 first"],
    ["3.7.3", "3.5.35", "minor version at a time, and this is a downgrade from 3.7.3", "3.6 first"],
    ["3.5.31", "3.6.14", "an upgrade to 3.6 starts from 3.5.32 or newer", "upgrade to 3.5.32"],
    ["3.6.10", "3.7.3", "an upgrade to 3.7 starts from 3.6.11 or newer", "upgrade to 3.6.11"],
    ["3.6.14", "4.0.0", "cannot go from 3.6.14 to 4.0.0", "a new cluster"],
    ["master", "3.6.14", "cannot go from master", "a new cluster"],
  ])("%s to %s: refused", (before, after, rule, remedy) => {
    const step = classifyVersionChange(before, after);
    expect(step).toEqual({
      rule: expect.stringContaining(rule) as unknown,
      remedy: expect.stringContaining(remedy) as unknown,
    });
    expect(problems({ etcdVersion: before }, { etcdVersion: after })).toHaveLength(1);
  });

  test("whatever the versions: a minor is never skipped, and steps are what they are called", () => {
    const version = fc
      .tuple(fc.integer({ min: 4, max: 8 }), fc.integer({ min: 0, max: 60 }))
      .map(([minor, patch]) => ({ minor, text: `3.${minor}.${patch}` }));
    fc.assert(
      fc.property(version, version, (a, b) => {
        const step = classifyVersionChange(a.text, b.text);
        const distance = b.minor - a.minor;
        if (Math.abs(distance) > 1) return typeof step === "object";
        if (distance === -1) return step === "down";
        if (distance === 1) return step === "up" || typeof step === "object";
        return step === (compareEtcdVersions(a.text, b.text) === 0 ? "none" : "patch");
      }),
    );
  });
});
