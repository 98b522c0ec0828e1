/** Tests how `etcd-cluster accept` parses the output of etcd and Pulumi. */

import { findNextElectionTime } from "../../../scripts/accept/elections.ts";
import {
  parseChangedResources,
  extractFailureOutput,
} from "../../../scripts/accept/pulumiOutput.ts";

test("the first election after a moment", () => {
  const line = (time: string, what: string): string =>
    `${time} ip-10-42-0-4 etcd[712]: {"level":"info","msg":"raft.node: 1f ${what} at term 4"}`;
  const journal = [
    line("1766000001.500000", "elected leader 2e"),
    line("1766000010.250000", "lost leader 2e"),
    line("1766000011.750000", "elected leader 3d"),
    line("1766000031.000000", "elected leader 2e"),
  ].join("\n");
  expect(findNextElectionTime(1766000010, journal)).toBe(1766000011.75);
  expect(findNextElectionTime(1766000032, journal)).toBeUndefined();
});

const output = `Updating (accept-0123abcd):
 ~  aws:s3:BucketServerSideEncryptionConfiguration etcd-backup updating (0s) [diff: ~rules]
 ~  aws:s3:BucketServerSideEncryptionConfiguration etcd-backup updated (0.31s) [diff: ~rules]
 +  aws:ebs:Volume etcd-m2 created (1s)
@ updating....
Diagnostics:
  aws:autoscaling:Group (etcd-m2):
    error: no machine

Resources:
    ~ 1 updated
    180 unchanged
`;

test("what a run of Pulumi has changed", () => {
  expect(parseChangedResources(output)).toEqual([
    "aws:s3:BucketServerSideEncryptionConfiguration etcd-backup",
    "aws:ebs:Volume etcd-m2",
  ]);
  expect(parseChangedResources("Resources:\n    186 unchanged\n")).toEqual([]);
});

test("why it failed, without what went well", () => {
  expect(extractFailureOutput(output, 6)).toBe(
    output.slice(output.indexOf("Diagnostics"), -1).replace("\n\n", "\n"),
  );
});
