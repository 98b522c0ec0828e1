/** Tests the lab's address ranges. */

import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { formatAddress, parseAddress } from "../../../components/plan/network/ipv4.ts";
import { bounds, gateway, overlap } from "../../../lab/network/ranges.ts";

test("ranges: arithmetic on addresses", () => {
  assert.equal(gateway("10.42.3.0/24"), "10.42.3.1");
  assert.deepEqual(bounds("10.0.0.5/30"), {
    first: parseAddress("10.0.0.4"),
    prefix: 30,
  });
  assert.equal(overlap("10.0.0.0/8", "10.42.0.0/16"), true);
  assert.equal(overlap("10.0.0.0/24", "10.0.1.0/24"), false);
  for (const wrong of ["10.0.0", "10.0.0.256", "a.b.c.d", "10.0.0.01"])
    assert.throws(() => bounds(wrong));
  assert.throws(() => bounds("10.0.0.0/33"));
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 2 ** 32 - 1 }), (value) => {
      assert.equal(parseAddress(formatAddress(value)), value);
    }),
  );
});
