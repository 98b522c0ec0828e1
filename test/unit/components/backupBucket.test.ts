/** Tests the backup bucket. */

import { agentNodeVersion } from "../../../components/plan/machine/artifacts.ts";
import { defaultEtcdVersion } from "../../../components/contract/limits/etcdVersions.ts";
import { publishedArchiveHashes } from "../../../components/plan/machine/releases.ts";
import { cluster } from "./parts.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => {
  const real = jest.requireActual<object>("../../../components/artifacts/machineFiles.ts");
  return {
    ...real,
    locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
  };
});

describe("bucket", () => {
  test("named after account and region, locked down before anything is stored", () => {
    const recording = cluster;
    expect(recording.find("aws:s3/bucket:Bucket", "etcd-backup").inputs["bucket"]).toBe(
      "etcd-123456789012-eu-central-1",
    );
    const lifecycle = recording.find(
      "aws:s3/bucketLifecycleConfiguration:BucketLifecycleConfiguration",
      "etcd-backup-lifecycle",
    );
    expect(lifecycle.inputs["rules"]).toEqual([
      {
        id: "superseded-backups",
        status: "Enabled",
        filter: { prefix: "backups/" },
        noncurrentVersionExpiration: { noncurrentDays: 30 },
        expiration: { expiredObjectDeleteMarker: true },
        abortIncompleteMultipartUpload: { daysAfterInitiation: 1 },
      },
      {
        id: "marked-backups",
        status: "Enabled",
        filter: { and: { prefix: "backups/", tags: { "etcd-cluster:expire": "yes" } } },
        expiration: { days: 30 },
        noncurrentVersionExpiration: { noncurrentDays: 7 },
      },
      {
        id: "thinned-backups",
        status: "Enabled",
        filter: { and: { prefix: "backups/", tags: { "etcd-cluster:expire": "thinned" } } },
        expiration: { days: 1 },
        noncurrentVersionExpiration: { noncurrentDays: 3 },
      },
      {
        id: "superseded-reports",
        status: "Enabled",
        filter: { prefix: "control/reports/" },
        noncurrentVersionExpiration: { noncurrentDays: 1 },
      },
      {
        id: "unfinished-sources",
        status: "Enabled",
        filter: { prefix: "control/sources/" },
        expiration: { expiredObjectDeleteMarker: true },
        abortIncompleteMultipartUpload: { daysAfterInitiation: 1 },
      },
      {
        id: "marked-sources",
        status: "Enabled",
        filter: { and: { prefix: "control/sources/", tags: { "etcd-cluster:expire": "yes" } } },
        expiration: { days: 30 },
        noncurrentVersionExpiration: { noncurrentDays: 7 },
      },
      {
        id: "superseded-journal",
        status: "Enabled",
        filter: { prefix: "journal/" },
        noncurrentVersionExpiration: { noncurrentDays: 30 },
        expiration: { expiredObjectDeleteMarker: true },
      },
      {
        id: "thinned-journal",
        status: "Enabled",
        filter: { and: { prefix: "journal/", tags: { "etcd-cluster:expire": "thinned" } } },
        expiration: { days: 1 },
        noncurrentVersionExpiration: { noncurrentDays: 3 },
      },
      {
        id: "old-events",
        status: "Enabled",
        filter: { prefix: "events/" },
        expiration: { days: 90 },
        noncurrentVersionExpiration: { noncurrentDays: 90 },
      },
      {
        id: "old-logs",
        status: "Enabled",
        filter: { prefix: "logs/" },
        expiration: { days: 14 },
        noncurrentVersionExpiration: { noncurrentDays: 1 },
      },
      ...[1, 2, 3, 4, 5, 6, 7].map((number) => ({
        id: `recent-journal-m${number}`,
        status: "Enabled",
        filter: { prefix: `journal/m${number}/recent/` },
        expiration: { days: 30 },
        noncurrentVersionExpiration: { noncurrentDays: 3 },
      })),
    ]);
    for (const object of recording.all("aws:s3/bucketObjectv2:BucketObjectv2")) {
      // S3 may not find what is stored just after versioning was enabled.
      expect(recording.resources.indexOf(object)).toBeLessThan(
        recording.resources.findIndex(({ name }) => name === "etcd-backup-versioning"),
      );
      for (const guard of ["policy", "encryption", "ownership", "no-public-access"]) {
        expect(object.dependencies).toContain(`etcd-backup-${guard}`);
      }
    }
  });

  test("artifacts lie under their hashes", () => {
    const recording = cluster;
    const keys = recording
      .all("aws:s3/bucketObjectv2:BucketObjectv2")
      .filter(({ name }) => name.includes("artifact"))
      .map(({ name, inputs }) => `${name} ${String(inputs["key"])}`)
      .sort();
    expect(keys).toEqual([
      `etcd-backup-artifact-agent artifacts/${"a".repeat(64)}`,
      `etcd-backup-artifact-etcd artifacts/${publishedArchiveHashes[`etcd-v${defaultEtcdVersion}-linux-amd64.tar.gz`]}`,
      `etcd-backup-artifact-node artifacts/${publishedArchiveHashes[`node-v${agentNodeVersion}-linux-x64.tar.gz`]}`,
    ]);
  });
});
