/** Tests the lab's address ranges. */

import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { formatIpv4Address, parseIpv4Address } from "../../../components/plan/network/ipv4.ts";
import { parseIpRange, getSubnetGateway, rangesOverlap } from "../../../lab/network/ranges.ts";

test("ranges: arithmetic on addresses", () => {
  assert.equal(getSubnetGateway("10.42.3.0/24"), "10.42.3.1");
  assert.deepEqual(parseIpRange("10.0.0.5/30"), {
    first: parseIpv4Address("10.0.0.4"),
    prefix: 30,
  });
  assert.equal(rangesOverlap("10.0.0.0/8", "10.42.0.0/16"), true);
  assert.equal(rangesOverlap("10.0.0.0/24", "10.0.1.0/24"), false);
  for (const wrong of ["10.0.0", "10.0.0.256", "a.b.c.d", "10.0.0.01", "10.0.0.0/33"])
    assert.throws(() => parseIpRange(wrong), { message: `"${wrong}" is not an IPv4 range` });
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 2 ** 32 - 1 }), (value) => {
      assert.equal(parseIpv4Address(formatIpv4Address(value)), value);
    }),
  );
});
