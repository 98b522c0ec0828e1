/** Tests how `etcd-cluster accept` lists what it could not remove. */

import {
  summarizeLeftovers,
  listManualCleanupSteps,
  getEc2IdPrefix,
} from "../../../scripts/accept/leftovers.ts";

const left = [
  { type: "vpc-", id: "vpc-01" },
  { type: "aws:s3/bucket:Bucket", id: "accept-01-1-eu" },
  { type: "i-", id: "i-01" },
  { type: "vol-", id: "vol-01" },
  { type: "vol-", id: "vol-02" },
  { type: "aws:iam/role:Role", id: "accept-01-m1" },
  { type: "aws:autoscaling/group:Group", id: "accept-01-m1" },
];

test("commands that always work first, then names, then what has to be deleted last", () => {
  expect(listManualCleanupSteps(left, "accept-01", "eu-west-1")).toEqual([
    "aws --region eu-west-1 autoscaling delete-auto-scaling-group --force-delete --auto-scaling-group-name accept-01-m1",
    "aws --region eu-west-1 ec2 terminate-instances --instance-ids i-01",
    "in AWS's console: vpc vpc-01",
    "in AWS's console: Role accept-01-m1",
    "etcd-cluster purge accept-01 --region eu-west-1 --confirm accept-01",
  ]);
  expect(listManualCleanupSteps([], "accept-01", "eu-west-1")).toEqual([]);
});

test("the report has numbers, and no names", () => {
  expect(summarizeLeftovers(left)).toEqual([
    "1 × vpc",
    "1 × Bucket",
    "1 × i",
    "2 × vol",
    "1 × Role",
    "1 × Group",
  ]);
  expect(getEc2IdPrefix("eipalloc-0123")).toBe("eipalloc-");
});
