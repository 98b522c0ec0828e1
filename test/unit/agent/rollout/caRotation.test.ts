/**
 * Tests which steps of a rotation `converge` refuses, even if the preview allowed them.
 * test/integration/etcd/certificates.test.ts covers members that still present a dropped
 * authority's certificate.
 */

import { NonRetryableError } from "../../../../components/contract/util/retry.ts";
import { refuseBadCaRotation } from "../../../../scripts/agent/rollout/caRotation.ts";
import { config } from "../config.ts";

function wanted(authorities: string) {
  const { certificates, ...rest } = config();
  return { ...rest, certificates: { ...certificates, authorities } };
}

describe("a member's next authorities", () => {
  test.each([
    ["1", "1"],
    ["1", "1+2"],
    ["1+2", "1"],
    ["1+2", "2+1"],
    ["2+1", "1+2"],
    ["2+1", "2"],
    ["2", "2+3"],
  ])("from %s to %s", (from, to) => {
    expect(() => {
      refuseBadCaRotation(wanted(from), wanted(to));
    }).not.toThrow();
  });

  test.each([
    ["1", "2+1", "1+2 comes next"],
    ["1", "2", "1+2 comes next"],
    ["1+2", "2", "2+1 comes next"],
    ["2+1", "1", "Pulumi's state is older than the cluster"],
    ["2", "2+1", "Pulumi's state is older than the cluster"],
    ["2", "1", "Pulumi's state is older than the cluster"],
    ["2", "3+2", "2+3 comes next"],
  ])("not from %s to %s", (from, to, output) => {
    const attempt = () => {
      refuseBadCaRotation(wanted(from), wanted(to));
    };
    expect(attempt).toThrow(NonRetryableError);
    expect(attempt).toThrow(/^m1: (certificateAuthorities|its certificate authorities)/);
    expect(attempt).toThrow(output);
  });
});

test.each([
  [undefined, "2+1", 'm1: rootAuthorities is "2+1": the cluster is at 1'],
  ["2", undefined, "m1: its root authorities are at 2, and Pulumi wants 1."],
  [
    "2",
    "2+1",
    "If a run with 2 was interrupted, set rootAuthorities to 2 again. Otherwise Pulumi's",
  ],
])("a member's roots cannot go from %s to %s", (from, to, message) => {
  const withRoots = (roots: string | undefined) =>
    config({ certificates: { ...config().certificates, ...(roots && { roots }) } });
  expect(() => {
    refuseBadCaRotation(withRoots(from), withRoots(to));
  }).toThrow(message);
});

test("a member that has missed the second step does not advise it, because the preview refuses it", () => {
  expect(() => {
    refuseBadCaRotation(wanted("1+2"), wanted("2"));
  }).toThrow(
    new NonRetryableError(
      'm1: certificateAuthorities is "2": the cluster is at 1+2, and every step has to reach all members and clients before the next one: 2+1 comes next.\n    Remedy: no setting alone leads back from this step: follow `etcd-cluster runbook a-ca-was-dropped-too-early`.',
    ),
  );
});
