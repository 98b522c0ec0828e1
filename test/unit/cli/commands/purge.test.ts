/** Tests what `purge` may delete. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildPhysicalNames } from "../../../../components/contract/names/names.ts";
import {
  filterActiveResources,
  filterClusterBuckets,
  filterRegionalCopies,
} from "../../../../scripts/cli/commands/purge.ts";

test("volumes that no machine has are all that a destroyed cluster leaves in EC2", () => {
  assert.deepEqual(filterActiveResources(["vol-1", "vol-2"], []), []);
  assert.deepEqual(filterActiveResources(["vol-1", "vol-2"], ["vol-2"]), ["vol-2"]);
  assert.deepEqual(filterActiveResources(["eni-1", "vol-1"], []), ["eni-1"]);
});

test("a cluster's bucket is recognised by its whole name, not by its prefix", () => {
  const names = [
    "orders-123456789012-eu-central-1",
    "orders-eu-123456789012-eu-central-1",
    "orders-123456789012-eu-central-1-logs",
    "orders-123456789012-eu-west-1",
    "orders-invoices-eu-central-1",
  ];
  assert.deepEqual(filterClusterBuckets("orders", "eu-central-1", names), [names[0]]);
});

test("a copy in a second region is told from those of clusters with similar names", () => {
  const nameCopy = (cluster: string, region: string) =>
    buildPhysicalNames(cluster, region).bucketCopy("123456789012", "eu-west-1");
  const names = [
    nameCopy("orders", "eu-central-1"),
    nameCopy("orders", "eu-north-1"),
    nameCopy("orders-eu", "eu-central-1"),
    "orders-123456789012-eu-west-1",
  ];
  assert.deepEqual(filterRegionalCopies("orders", "eu-central-1", names), [names[0]]);
});
