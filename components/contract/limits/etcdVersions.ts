/** The supported etcd versions, and the upgrades and downgrades allowed between them. */

/** The etcd version of a new cluster; existing clusters keep theirs. */
export const defaultEtcdVersion = "3.7.5";

/** A minimum patch version, with the reason to show the user. */
interface MinimumPatch {
  readonly patch: number;
  readonly reason: string;
}

/** Minimum patches and upgrade rule for one etcd minor version. */
interface MinorVersionRules {
  /** Oldest supported patch. Never raise it: that would force running clusters to upgrade. */
  readonly oldest: MinimumPatch;
  /**
   * Oldest recommended patch, whose hashes the package must have. Older patches get a warning, in
   * new and running clusters.
   */
  readonly floor: MinimumPatch;
  /** Oldest version of the previous minor that can be upgraded to this minor, and why. */
  readonly from?: { readonly version: string; readonly reason: string };
  /** A flaw of every patch that can lose data, and the version to upgrade to next. */
  readonly flaw?: { readonly consequence: string; readonly next: string };
  /** First version in which a user cannot read beyond its prefixes; absent if none has that leak. */
  readonly prefixLeakFixedIn?: string;
}

const divergenceConsequence =
  "one transaction that etcd refuses can make the members diverge, and lose acknowledged writes in the cluster or in a restore; 3.7 does not have this bug";
const tlsFlawReason = "older patches can be stopped from outside by an unauthenticated TLS flaw";
const forceNewClusterBugReason =
  "with older patches, a member that was started alone after the loss of a quorum can be broken for good (--force-new-cluster)";

const supportedEtcdMinors: Readonly<Record<string, MinorVersionRules>> = {
  "3.5": {
    oldest: {
      patch: 33,
      reason: `${tlsFlawReason}, and before 3.5.32 an upgrade to 3.6 can revive removed members`,
    },
    floor: { patch: 36, reason: forceNewClusterBugReason },
    flaw: { consequence: divergenceConsequence, next: "3.6.18" },
    prefixLeakFixedIn: "3.5.37",
  },
  "3.6": {
    oldest: { patch: 14, reason: tlsFlawReason },
    floor: { patch: 17, reason: forceNewClusterBugReason },
    from: {
      version: "3.5.32",
      reason: "with older ones, 3.6 can bring back removed members, or turn voters into learners",
    },
    flaw: { consequence: divergenceConsequence, next: defaultEtcdVersion },
    prefixLeakFixedIn: "3.6.18",
  },
  "3.7": {
    oldest: { patch: 1, reason: tlsFlawReason },
    // 3.7.3 lacks the fix of 3.5.36 and 3.6.17, which refuses --force-new-cluster on a database
    // that is ahead of its log. The agent never starts etcd on such a copy (snapshotFromWal.ts).
    floor: {
      patch: 3,
      reason: "older patches lack fixes that a new cluster should have",
    },
    from: {
      version: "3.6.11",
      reason: "etcd's own upgrade guide requires it",
    },
  },
};

export type EtcdMinorVersion = "3.5" | "3.6" | "3.7";

export interface EtcdVersionProblem {
  readonly rule: string;
  readonly remedy: string;
}

const chooseVersionRemedy = `choose ${defaultEtcdVersion}, or another version; the oldest recommended ones are ${Object.entries(
  supportedEtcdMinors,
)
  .map(([minor, { floor }]) => `${minor}.${floor.patch}`)
  .join(", ")}`;

/** Reports a malformed or unsupported etcd version. */
export function checkEtcdVersionSupported(version: string): EtcdVersionProblem | undefined {
  const match = /^(\d+\.\d+)\.(\d+)$/.exec(version);
  if (match?.[1] === undefined) {
    return {
      rule: `a version is three numbers, for instance ${defaultEtcdVersion}`,
      remedy: chooseVersionRemedy,
    };
  }
  const minor = Object.hasOwn(supportedEtcdMinors, match[1])
    ? supportedEtcdMinors[match[1]]
    : undefined;
  if (minor === undefined) {
    if (match[1] !== "3.8" && compareEtcdVersions(version, defaultEtcdVersion) > 0) {
      return {
        rule: `etcd ${match[1]} is newer than this package knows: it supports ${Object.keys(supportedEtcdMinors).join(", ")}`,
        remedy: `choose ${defaultEtcdVersion}, or update the package`,
      };
    }
    const rule =
      match[1] === "3.8"
        ? "etcd 3.8 has no stable release, and drops settings this program relies on"
        : `etcd ${match[1]} is not supported (3.4 and older get no fixes any more)`;
    return { rule, remedy: chooseVersionRemedy };
  }
  const { patch, reason } = minor.oldest;
  return Number(match[2]) < patch
    ? {
        rule: `the oldest supported patch of ${match[1]} is ${match[1]}.${patch}: ${reason}`,
        remedy: chooseVersionRemedy,
      }
    : undefined;
}

/** Reports a supported etcd version that is older than the recommended patch. */
export function checkEtcdVersionRecommended(version: string): EtcdVersionProblem | undefined {
  const minor = getEtcdMinorVersion(version);
  const { patch, reason } = supportedEtcdMinors[minor]?.floor ?? { patch: 0, reason: "" };
  return compareEtcdVersions(version, `${minor}.${patch}`) < 0
    ? {
        rule: `the oldest recommended patch of ${minor} is ${minor}.${patch}: ${reason}`,
        remedy: `set etcdVersion to ${minor}.${patch} or newer`,
      }
    : undefined;
}

/** Reports a supported etcd version whose whole minor has a flaw that can lose data. */
export function checkEtcdMinorFlaw(version: string): EtcdVersionProblem | undefined {
  const minor = getEtcdMinorVersion(version);
  const flaw = supportedEtcdMinors[minor]?.flaw;
  if (flaw === undefined) return undefined;
  const steps = [...new Set([flaw.next, defaultEtcdVersion])].join(", run `pulumi up`, then to ");
  return {
    rule: `on etcd ${minor}, ${flaw.consequence}`,
    remedy: `to upgrade, set etcdVersion to ${steps}, and replace or remove artifacts.etcd if it is set (docs/runbooks/changes.md#upgrade)`,
  };
}

/**
 * Returns the patch that stops a user from reading other prefixes, if this version allows that.
 * etcd authorizes a get with a present but empty `range_end` for one key, and returns all keys from
 * there on. 3.7 decodes that field as absent, so none of its patches leaks.
 */
export function findPrefixLeakFix(version: string): string | undefined {
  const fixed = supportedEtcdMinors[getEtcdMinorVersion(version)]?.prefixLeakFixedIn;
  return fixed !== undefined && compareEtcdVersions(version, fixed) < 0 ? fixed : undefined;
}

/** Returns the minor, such as `3.6`, of a validated etcd version. */
export function getEtcdMinorVersion(version: string): EtcdMinorVersion {
  const minor = version.split(".").slice(0, 2).join(".");
  if (minor === "3.5" || minor === "3.6" || minor === "3.7") {
    return minor;
  }
  throw new Error(`etcd ${version} was not validated`);
}

/** Parses `major.minor.patch`; undefined if the text has another format. */
function parseVersionNumbers(version: string): readonly [number, number, number] | undefined {
  const match = /^(\d+)\.(\d+)\.(\d+)$/.exec(version);
  return match === null ? undefined : [Number(match[1]), Number(match[2]), Number(match[3])];
}

/** Compares two etcd versions: negative if the first is older, positive if it is newer. */
export function compareEtcdVersions(a: string, b: string): number {
  const [left, right] = [parseVersionNumbers(a), parseVersionNumbers(b)];
  if (left === undefined || right === undefined) {
    throw new Error(`cannot compare the versions ${a} and ${b}`);
  }
  return left[0] - right[0] || left[1] - right[1] || left[2] - right[2];
}

export type EtcdVersionChange = "none" | "patch" | "up" | "down";

/**
 * Classifies a change of etcd version, or explains why etcd does not support it. The minor can
 * change by only one at a time, and an upgrade needs a recent enough patch.
 */
export function classifyVersionChange(
  before: string,
  after: string,
): EtcdVersionChange | { readonly rule: string; readonly remedy: string } {
  const [from, to] = [parseVersionNumbers(before), parseVersionNumbers(after)];
  if (from === undefined || to === undefined || from[0] !== to[0]) {
    return {
      rule: `etcd cannot go from ${before} to ${after}`,
      remedy: "create a new cluster, and move the keys",
    };
  }
  const distance = to[1] - from[1];
  if (distance === 0) {
    return from[2] === to[2] ? "none" : "patch";
  }
  const next = `${from[0]}.${from[1] + Math.sign(distance)}`;
  if (Math.abs(distance) > 1) {
    return {
      rule: `etcd can change by one minor version at a time, and this is ${distance > 0 ? "an upgrade" : "a downgrade"} from ${before}`,
      remedy: `go to a version of ${next} first, and continue from there`,
    };
  }
  const source = distance > 0 ? supportedEtcdMinors[next]?.from : undefined;
  if (source !== undefined && compareEtcdVersions(before, source.version) < 0) {
    return {
      rule: `an upgrade to ${next} starts from ${source.version} or newer, and the cluster runs ${before}: ${source.reason}`,
      remedy: `upgrade to ${source.version} or a newer patch first`,
    };
  }
  return distance > 0 ? "up" : "down";
}
