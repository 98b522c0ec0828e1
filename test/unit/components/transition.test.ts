/** Tests the component against the state of an earlier run. */

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";

import * as pulumi from "@pulumi/pulumi";

import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";
import { checkSshAgent } from "../../../components/guards/sshAgent.ts";
import { answers } from "../../support/awsMocks.ts";
import type { Answers } from "../../support/recordingMocks.ts";
import { all, formed, members, run, runs, shape, volumes } from "./earlierRun.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

describe.each(Object.entries(runs))("after the %s run", (_which, remembered) => {
  test("changes that would replace members are refused before anything is registered", async () => {
    const wrong = { clusterName: "other", vpcCidr: "10.50.0.0/16", volumeSizeGiB: 10 };
    const { refusal, made } = await run(wrong, remembered, formed);
    expect(refusal).toMatch(
      /^The etcd cluster cannot be built as configured \(3 problems\); nothing/,
    );
    for (const path of Object.keys(wrong)) {
      expect(refusal).toContain(`\n  - ${path} is `);
    }
    expect(made).toEqual([]);
  });

  test("if that is because the record of places cannot be read, it is refused as well", async () => {
    const unreadable = () => {
      throw new Error("AccessDenied");
    };
    const ec2 = { ...volumes(all, {}), "aws:s3/getObjects:getObjects": unreadable };
    expect((await run({ clusterName: "other" }, remembered, ec2)).refusal).toContain("clusterName");
  });

  test("zones may change: members stay, unless no cluster ever formed", async () => {
    const zones = ["a", "b", "d"].map((letter) => `eu-central-1${letter}`);
    const { refusal, zoneOf } = await run({ zones }, remembered, formed);
    expect(refusal).toBe("");
    expect(zoneOf["m3"]).toBe("eu-central-1c");
    expect((await run({ zones }, remembered)).zoneOf["m3"]).toBe("eu-central-1d");
  });

  test("the same again is built, and EC2 is asked once for the volumes", async () => {
    const { refusal, made, asked } = await run({}, remembered);
    expect(refusal).toBe("");
    expect(made.length).toBeGreaterThan(150);
    expect(asked.filter((token) => token.includes("getEbsVolumes"))).toHaveLength(1);
  });
});

test("in a running cluster, a preview accepts a new copy of the bucket, but no new bucket", async () => {
  const dryRun = jest.spyOn(pulumi.runtime, "isDryRun").mockReturnValue(true);
  const preview = async (planned: RegExp) =>
    (await run({ backup: { secondRegion: "eu-west-1" } }, runs.last, formed, planned)).refusal;
  expect(await preview(/:(Bucket|Key) etcd-backup-copy-/)).toBe("");
  expect(await preview(/:Bucket etcd-backup$/)).toMatch(/the plan is \["etcd-backup"\]/);
  expect(await preview(/:Key etcd-key$/)).toMatch(/the plan is \["etcd-key"\]/);
  dryRun.mockRestore();
});

test("a preview accepts several new interfaces and groups only if the old ones are gone", async () => {
  const dryRun = jest.spyOn(pulumi.runtime, "isDryRun").mockReturnValue(true);
  const interfaces = "aws:ec2/getNetworkInterfaces:getNetworkInterfaces";
  const group = "aws:autoscaling/getGroup:getGroup";
  const fail = (): never => {
    throw new Error("no answer");
  };
  const gone = { ...formed, [interfaces]: () => ({ ids: [] }), [group]: fail };
  const preview = async (types: string, found: Answers = {}) =>
    (await run({}, runs.last, { ...gone, ...found }, RegExp(`:(${types}) etcd-m[23]$`))).refusal;
  const accepted = await preview("NetworkInterface|Group");
  const refusals = [
    await preview("NetworkInterface", { [interfaces]: () => ({ ids: ["eni-1"] }) }),
    await preview("NetworkInterface", { [interfaces]: fail }),
    await preview("Group", { [group]: () => ({ name: "etcd-m2" }) }),
    await preview("Group", { "aws:ec2/getInstances:getInstances": () => ({ ids: ["i-1"] }) }),
  ];
  dryRun.mockRestore();
  expect(accepted).toBe("");
  for (const each of refusals) expect(each).toContain('the plan is ["etcd-m2","etcd-m3"]');
});

test("an address that only a failed run has recorded does not count", async () => {
  const moved = members.map((each) => ({ ...each, address: `${each.address}0` }));
  const remembered = { ...runs.last, "etcd-cluster:index:Places": { members: moved } };
  const setAddress = async (m2: string) =>
    (await run({ memberAddresses: { m2 } }, remembered, formed)).refusal;
  expect(await setAddress("10.42.16.4")).toBe("");
  expect(await setAddress("10.42.16.40")).toContain("set it to 10.42.16.4,");
});

describe("a run without a preview", () => {
  const two = /:Volume etcd-m[23]$/;

  test("that replaces two volumes fails before any member hears of it", async () => {
    const { refusal, made } = await run({}, runs.last, formed, two);
    expect(refusal).toMatch(/volumes of m2 and m3[^]*--take-back/);
    expect(made.filter((each) => /-config$|:Group |:Command /.test(each))).toEqual([]);
  });

  test("may replace one volume, and those that are lost", async () => {
    expect((await run({}, runs.last, volumes(all.slice(0, 2), {}), two)).refusal).toBe("");
  });

  test("may return to the volumes of the last complete run", async () => {
    const others = members.map((each) => ({ ...each, volumeId: `${each.volumeId}f` }));
    const remembered = { ...runs.last, "etcd-cluster:index:Places": { members: others } };
    const ec2 = volumes([...all, ...others.map(({ volumeId }) => volumeId)], {});
    expect((await run({}, remembered, ec2)).refusal).toBe("");
  });

  test("continues one that has replaced lost volumes and then failed", async () => {
    const lost = members.map((each) => ({ ...each, volumeId: `${each.volumeId}f` }));
    const type = "etcd-cluster:index:Transition";
    const remembered = {
      [type]: { ...runs.last[type], members: lost },
      "etcd-cluster:index:Places": { members },
    };
    expect((await run({}, remembered)).refusal).toBe("");
  });
});

describe("a boot script that cannot work", () => {
  const [transition, begun] = [
    "etcd-cluster:index:Transition",
    "etcd-cluster:index:Begun",
  ] as const;
  const bootScript = "file://install.sh";
  const after = (settings: object | undefined, lastRun = 1) => ({
    [transition]: { ...runs.last[transition], run: 1, settings },
    [begun]: { run: lastRun },
  });
  const cause = "machines.bootScript: this is a file's name or URL";

  test.each([
    ["in a new cluster", {}],
    ["if it is added", after({})],
    ["if it is changed", after({ "machines.bootScript": "file://other.sh" })],
  ])("is refused %s", async (_, remembered) => {
    const { refusal, made } = await run({ machines: { bootScript } }, remembered);
    expect(refusal).toContain(`(1 problem); nothing was changed.\n  - ${cause}`);
    expect(made).toEqual([]);
  });

  test.each([
    ["the cluster has it", after({ "machines.bootScript": bootScript })],
    ["an unfinished run may have applied it", after({}, 2)],
    ["the record has no settings", after(undefined)],
  ])("gets a warning if %s", async (_, remembered) => {
    const warn = jest.spyOn(pulumi.log, "warn").mockResolvedValue();
    const { refusal } = await run({ machines: { bootScript } }, remembered);
    const warnings = warn.mock.calls.filter(([text]) => text.startsWith(cause));
    warn.mockRestore();
    expect([refusal, warnings.length]).toEqual(["", 1]);
  });
});

test("machines are waited for once, and again after a run that did not finish", async () => {
  const after = async (finished: number) =>
    (
      await run(
        {},
        {
          "etcd-cluster:index:Transition": { ...shape, members, run: finished },
          "etcd-cluster:index:Begun": { run: 4, attempt: 2, members },
        },
      )
    ).attempt;
  expect([await after(4), await after(3)]).toEqual([2, 5]);
});

test("a type that a member's zone does not have is refused before anything is begun", async () => {
  const ec2 = {
    ...answers,
    "aws:ec2/getInstanceTypeOfferings:getInstanceTypeOfferings": () => ({
      instanceTypes: ["m7i.large", "t3.micro", "m7i.large"],
      locations: ["eu-central-1b", "eu-central-1a", "eu-central-1a"],
    }),
  };
  const { refusal, made } = await run({}, {}, ec2);
  expect(refusal).toMatch(
    /\(1 problem\)[^]*instanceType is "m7i.large": eu-central-1c does not have it; .*eu-central-1a, eu-central-1b do\./,
  );
  expect(made).toEqual([]);
});

/** An account that has these zones. */
function withZones(others: Answers, ...names: string[]): Answers {
  return { ...others, "aws:index/getAvailabilityZones:getAvailabilityZones": () => ({ names }) };
}

test.each([
  ["a zone without a member, which would get subnets", "a", "b"],
  ["the member's zone", "b", "a"],
])("%s is refused if the account does not have it", async (_, has, lacks) => {
  const there = [`us-west-1${has}`, "us-west-1c"];
  const ec2 = {
    ...withZones(answers, ...there, "us-west-1-lax-1a"),
    "aws:index/getRegion:getRegion": () => ({ region: "us-west-1" }),
    "aws:ec2/getInstanceTypeOfferings:getInstanceTypeOfferings": () => ({
      instanceTypes: ["m7i.large", "m7i.large", "t3.micro", "t3.micro"],
      locations: [...there, ...there],
    }),
  };
  const { refusal, made } = await run({ region: "us-west-1", size: 1 }, {}, ec2);
  expect(refusal).toContain("(1 problem)");
  expect(refusal).toContain(
    `zones is ["us-west-1a","us-west-1b"]: this account does not have us-west-1${lacks}`,
  );
  expect(refusal).toContain(`et \`zones\` to some of ${there.join(", ")}.`);
  expect(made).toEqual([]);
  expect((await run({ region: "us-west-1", size: 1, zones: there }, {}, ec2)).refusal).toBe("");
});

test("a zone that has the cluster's subnets is not checked again", async () => {
  const privateSubnetIds = Object.fromEntries(members.map(({ zone }) => [zone, "subnet-1"]));
  const remembered = {
    ...runs.last,
    "etcd-cluster:index:Network": { vpcId: "vpc-1", privateSubnetIds },
  };
  expect((await run({}, remembered, withZones(formed, "eu-central-1a"))).refusal).toBe("");
});

test("more default tags than a new hosted zone takes do not stop a cluster that runs", async () => {
  const tags = Object.fromEntries(Array.from({ length: 12 }, (_, index) => [`t${index}`, "x"]));
  const ec2 = { ...formed, "aws:index/getDefaultTags:getDefaultTags": () => ({ tags }) };
  expect((await run({}, runs.last, ec2)).refusal).toBe("");
});

test("a cluster that formed without one member is told to change the type, not the zone", async () => {
  const zones = ["a", "b", "d"].map((letter) => `eu-central-1${letter}`);
  const ec2 = {
    ...formed,
    "aws:ec2/getInstanceTypeOfferings:getInstanceTypeOfferings": () => ({
      instanceTypes: ["t3.micro", ...zones.map(() => "m7i.large"), ...all.map(() => "m6i.large")],
      locations: ["eu-central-1a", ...zones, ...members.map(({ zone }) => zone)],
    }),
  };
  const failed = { "etcd-cluster:index:Places": { members } };
  expect((await run({ zones }, failed, ec2)).refusal).toMatch(
    /choose a type that is offered in eu-central-1a, eu-central-1b, eu-central-1c; .*once any member has started/,
  );
  expect((await run({ zones, instanceType: "m6i.large" }, failed, ec2)).refusal).toBe("");
});

test("with a file that is not what it should be, nothing is begun", async () => {
  const artifacts = { etcd: { path: import.meta.filename, sha256: "ab".repeat(32) } };
  const { refusal, made } = await run({ artifacts }, {});
  expect(refusal).toMatch(/artifacts.etcd.sha256 is "abab[^]*transition.test.ts has the SHA-256/);
  expect(made).toEqual([]);
});

test("the same in a preview that does not know everything yet", async () => {
  const artifacts = { etcd: { path: import.meta.filename, sha256: "ab".repeat(32) } };
  const kmsKeyArn = pulumi.output(pulumi.unknown as unknown as string);
  expect((await run({ artifacts, kmsKeyArn }, {})).refusal).toMatch(
    /artifacts.etcd.sha256 is "abab/,
  );
});

test("a local file that is known to be for another processor is refused", async () => {
  const sums: Record<string, string> = publishedArchiveHashes;
  const file = "node-v1.0.0-linux-x64.tar.gz";
  const sha256 = createHash("sha256")
    .update(readFileSync(import.meta.filename))
    .digest("hex");
  const artifacts = { node: { path: import.meta.filename } };
  try {
    sums[file] = sha256;
    const graviton = await run({ artifacts, instanceType: "m7g.large" }, {});
    expect(graviton.refusal).toMatch(
      /artifacts.node.sha256 is "[0-9a-f]+": this is the hash of node-v1.0.0-linux-x64/,
    );
    expect(graviton.made).toEqual([]);
  } finally {
    Reflect.deleteProperty(sums, file);
  }
});

test("a named image for another processor is refused before any machine or address is touched", async () => {
  const types = { instanceType: "m7g.large", bastionInstanceType: "t4g.micro" };
  const { refusal, made } = await run({ ...types, amiId: "ami-0123456789abcdef0" }, {});
  expect(refusal).toMatch(/amiId is "ami-0123456789abcdef0": this image is for x86_64, .* arm64/);
  expect(
    made.filter((each) => /:(LaunchTemplate|Instance|Eip) etcd-(bastion|m\d)/.test(each)),
  ).toEqual([]);
});

test("the variable of an SSH agent that is gone is a problem", async () => {
  const [problem] = await checkSshAgent("/nowhere/agent.1");
  expect(problem).toMatchObject({ path: "SSH_AUTH_SOCK", value: "/nowhere/agent.1" });
  expect(problem?.remedy).toMatch(/^run `unset/);
  expect(await checkSshAgent("")).toEqual([]);
});

describe("a lost volume", () => {
  test("that its member has replaced does not block a change", async () => {
    const ec2 = volumes(all.slice(1), { m1: "vol-0000000f" });
    expect((await run({}, runs.last, ec2)).refusal).toBe("");
  });

  test("that is not replaced yet does not block a change", async () => {
    expect((await run({}, runs.last, volumes(all.slice(1), {}))).refusal).toBe("");
  });
});

describe("a first cluster of its name", () => {
  const found = (ids: string[], inUse: string[]): Answers => ({
    ...answers,
    "aws:ebs/getEbsVolumes:getEbsVolumes": ({ filters }) => ({
      ids: JSON.stringify(filters).includes('["in-use"]') ? inUse : ids,
    }),
  });

  test("is not built over one that runs: another stack's, or this one under another name", async () => {
    const { refusal, made } = await run({}, {}, found(["vol-1"], ["vol-1"]));
    expect(refusal).toMatch(/clusterName is "etcd": a cluster of this name runs.*vol-1[^]*aliases/);
    expect(made).toEqual([]);
  });

  test("without the state, the remedy restores the running one's bucket under another name", async () => {
    const volumes = { "aws:ebs/getEbsVolumes:getEbsVolumes": () => ({ ids: ["vol-1"] }) };
    expect((await run({}, {}, { ...formed, ...volumes })).refusal).toMatch(
      /stack import.*another name.*restore --from etcd-123456789012-eu-central-1`.*certificates/,
    );
    expect((await run({}, {}, { ...answers, ...volumes })).refusal).toContain(
      "restore --from <the old cluster's bucket>`",
    );
  });

  test("nor over what is left of one that was destroyed", async () => {
    expect((await run({}, {}, found(["vol-1"], []))).refusal).toMatch(/was kept: vol-1/);
    expect((await run({}, {}, formed)).refusal).toMatch(
      /was kept: the bucket etcd-123456789012-eu-central-1.*`etcd-cluster purge etcd --region eu-central-1 --account 123456789012`/s,
    );
  });

  test("but is built over what its own unfinished `up` left", async () => {
    const begun = { "etcd-cluster:index:Begun": { run: 1 } };
    expect((await run({}, begun, found(["vol-1"], []))).refusal).toBe("");
  });
});

test("an account that knows none of the volumes is not the cluster's", async () => {
  expect((await run({}, runs.last, volumes([], {}))).refusal).toMatch(
    /the AWS account is "123456789012": in this region it has neither the members' volumes/,
  );
});

test("members to be removed stay until a run finishes", async () => {
  const zones = ["a", "b", "d"].map((letter) => `eu-central-1${letter}`);
  /** A cluster of three that was to shrink to one in its second run. */
  const zoneOfM3 = async (finished: number) => {
    const remembered = {
      "etcd-cluster:index:Transition": { ...shape, size: 1, run: finished },
      "etcd-cluster:index:Begun": { run: 2, members },
      "etcd-cluster:index:Places": { members: members.slice(0, 1) },
    };
    return (await run({ zones }, remembered, formed)).zoneOf["m3"];
  };
  expect(await zoneOfM3(1)).toBe("eu-central-1c");
  expect(await zoneOfM3(2)).toBe("eu-central-1d");
});
