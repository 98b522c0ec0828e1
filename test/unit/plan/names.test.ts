/** Tests the names of resources. */

import fc from "fast-check";

import { checkClusterName, buildPhysicalNames } from "../../../components/contract/names/names.ts";
import { knownRegions } from "../../../components/plan/network/regions.ts";

describe("names", () => {
  // Half of them begin as some service's reserved names do; chance alone would rarely find those.
  const beginnings = ["internal", "aws", "ssm", "amzn", "sthree", "sg", "xn", "arn", "ami", "vpc"];
  const accepted = fc
    .tuple(
      fc.constantFrom("", "", "", "", ...beginnings, ...beginnings.map((each) => `${each}-`)),
      fc.stringMatching(/^[a-z0-9-]{0,18}$/),
    )
    .map((parts) => parts.join(""))
    .filter((name) => checkClusterName(name) === undefined);

  test("every name made from an accepted one fits AWS's limits", () => {
    fc.assert(
      fc.property(accepted, (cluster) => {
        const names = buildPhysicalNames(cluster, "ap-southeast-1");
        expect(names.balancer).toMatch(/^(?!internal-)[a-zA-Z0-9](-?[a-zA-Z0-9])*$/);
        expect(names.balancer.length).toBeLessThanOrEqual(32);
        expect(names.targetGroup.length).toBeLessThanOrEqual(32);
        expect(names.bucket("123456789012")).toMatch(
          /^(?!xn--|sthree-|amzn-s3-demo-)[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/,
        );
        for (const region of knownRegions) {
          expect(names.bucketCopy("123456789012", region).length).toBeLessThanOrEqual(63);
        }
        expect(names.role("backup-copy").length).toBeLessThanOrEqual(64);
        expect(names.securityGroup("members")).not.toMatch(/^sg-/);
        expect(`/${cluster}/m1/server-key`).not.toMatch(/^\/(aws|ssm)/i);
        expect(names.domain.length).toBeLessThanOrEqual(200);
      }),
    );
  });

  test("clusters of one name in two regions share no copy, and not its key's alias", () => {
    const all = ["eu-central-1", "eu-north-1"].map((region) => buildPhysicalNames("etcd", region));
    expect(new Set(all.map((names) => names.bucketCopy("1", "eu-west-1"))).size).toBe(2);
    expect(new Set(all.flatMap((names) => [names.copyKeyAlias, names.keyAlias])).size).toBe(3);
  });

  test("anything that is more than a name is refused", () => {
    fc.assert(
      fc.property(
        fc.string({ minLength: 1 }).filter((text) => /[^a-z0-9-]/.test(text)),
        (text) => checkClusterName(text) !== undefined,
      ),
    );
  });

  test.each([
    "",
    "-etcd",
    "etcd-",
    "1etcd",
    "etcd--x",
    "Etcd",
    "sg/x",
    "__proto__",
    "internal-x",
    "sg",
    "sg-x",
    "amzn-s3-demo-x",
    "ssm",
    "a".repeat(25),
  ])("%j is refused", (name) => {
    expect(checkClusterName(name)).toBeDefined();
  });
});
