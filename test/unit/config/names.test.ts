/** Tests names and tags. */

import { accepts, refuses } from "./settings.ts";

refuses([
  [
    { tags: { Since: "2026-12-26 00:00:00 +0000 UTC" } },
    /adds a time of day/,
    /in quotes, as 2026-12-26$/,
    'tags["Since"]',
    "2026-12-26 00:00:00 +0000 UTC",
  ],
  [
    { clusterName: "a".repeat(25), domain: "etcd.internal" },
    /at most 24.*target groups/,
    /etcd-dev/,
    "clusterName",
  ],
  [
    { clusterName: "etcd$(reboot)", domain: "etcd.internal" },
    /lower-case letters/,
    /etcd-dev/,
    "clusterName",
  ],
  [{ clusterName: "aws-etcd" }, /does not begin with/, /etcd-dev/],
  [{ clusterName: "etcd--dev" }, /two hyphens/, /etcd-dev/],
  [{ domain: "etcd" }, /two or more labels/, /etcd\.internal/],
  [{ domain: "etcd.internal." }, /final dot/, /etcd\.internal/],
  [{ tags: { "aws:x": "y" } }, /does not begin with aws:/, /rename/, 'tags["aws:x"]', "aws:x"],
  [{ tags: { x: "a\nb" } }, /at most 256/, /unusual/, 'tags["x"]', "a\nb"],
  [
    { tags: { name: "x" } },
    /IAM does not distinguish this key from Name/,
    /rename/,
    'tags["name"]',
    "name",
  ],
  [
    { tags: Object.fromEntries(Array.from({ length: 46 }, (_, i) => [`t${i}`, "x"])) },
    /at most 45.*50 tags/,
    /leave out 1$/,
    "tags",
    "46 entries",
  ],
  [{ tags: { release: 1.1 } }, /put it in quotes/, /correct it/],
]);

accepts([
  { clusterName: "a2345678901234567890123z" },
  { tags: { Kostenträger: "Straße 5" } },
  { domain: "etcd.corp.example.com" },
]);
