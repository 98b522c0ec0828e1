/** Tests the limits of settings. */

import fc from "fast-check";

import {
  resolveClusterOptions,
  type ClusterOptions,
} from "../../../components/plan/settings/options.ts";
import { formatProblem } from "../../../components/contract/util/problems.ts";
import { validateClusterSettings } from "../../../components/plan/settings/validate.ts";

const least: ClusterOptions = {
  region: "eu-central-1",
  adminCidrs: ["198.51.100.0/24"],
};

const problems = (options: Partial<ClusterOptions>) =>
  validateClusterSettings(resolveClusterOptions("etcd", { ...least, ...options }));

describe("validation", () => {
  test("never throws, for any arguments, and always names a remedy", () => {
    const anything = fc.record(
      {
        clusterName: fc.string(),
        region: fc.string(),
        size: fc.oneof(fc.integer(), fc.double()),
        zones: fc.array(fc.string(), { maxLength: 12 }),
        vpcCidr: fc.string(),
        adminCidrs: fc.array(fc.string()),
        clientCidrs: fc.array(fc.string()),
        memberAddresses: fc.dictionary(fc.string(), fc.string()),
        domain: fc.string(),
        instanceType: fc.string(),
        volumeSizeGiB: fc.double(),
        backendQuotaGiB: fc.double(),
        etcdVersion: fc.string(),
        tags: fc.dictionary(fc.string(), fc.string()),
      },
      { requiredKeys: ["region", "adminCidrs"] },
    );
    fc.assert(
      fc.property(anything, (options) => {
        for (const problem of validateClusterSettings(resolveClusterOptions("etcd", options))) {
          expect(problem.path).not.toBe("");
          expect(problem.rule.length).toBeGreaterThan(10);
          expect(problem.remedy.length).toBeGreaterThan(5);
          expect(formatProblem(problem)).toContain("Remedy: ");
        }
      }),
    );
  });

  test.each([
    ["eu-central-1", "eu-central-1", /the cluster's own region/],
    ["eu-central-1", "eu-central-9", /does not know this AWS region/],
    ["eu-central-1", "", /does not know this AWS region/],
    ["eu-central-1", "cn-north-1", /keeps China, GovCloud and all other regions apart/],
    ["eu-central-1", "us-gov-west-1", /apart/],
    ["us-gov-west-1", "us-west-1", /apart/],
    ["eu-central-1", "us-east-1", undefined],
    ["cn-north-1", "cn-northwest-1", undefined],
  ])("a cluster in %s with a copy in %j", (region, secondRegion, rule) => {
    const found = problems({ region, backup: { secondRegion } }).filter(
      ({ path }) => path === "backup.secondRegion",
    );
    expect(found).toEqual(
      rule === undefined
        ? []
        : [
            expect.objectContaining({
              value: secondRegion,
              rule: expect.stringMatching(rule) as string,
            }),
          ],
    );
    for (const { remedy } of found) {
      expect(remedy).not.toContain(`${region},`);
    }
  });

  test("inherited names of JavaScript objects are no members, regions or versions", () => {
    for (const hostile of ["__proto__", "constructor", "toString", "hasOwnProperty"]) {
      const memberAddresses = JSON.parse(`{${JSON.stringify(hostile)}: "10.42.0.10"}`) as Record<
        string,
        string
      >;
      expect(problems({ memberAddresses })).toHaveLength(1);
      expect(problems({ etcdVersion: hostile })).toHaveLength(1);
      expect(problems({ region: hostile, zones: ["a", "b", "c"] })).toHaveLength(1);
    }
  });

  test("an existing network: outputs pass, zones must be unique", () => {
    const subnet = (zone: string) => ({ zone, privateSubnetId: {}, publicSubnetId: {} });
    const subnets = ["a", "b", "c"].map((letter) => subnet(`eu-central-1${letter}`));
    expect(problems({ existingNetwork: { vpcId: {}, subnets } })).toEqual([]);
    const twice = [...subnets, subnet("eu-central-1a")];
    const zones = subnets.map(({ zone }) => zone);
    expect(problems({ zones, existingNetwork: { vpcId: {}, subnets: twice } })[0]?.rule).toContain(
      "two entries",
    );
  });
});
