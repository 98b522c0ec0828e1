/**
 * On-demand list prices of eu-central-1 in USD, as of 2026-11-21. AWS's price pages load their
 * figures by script, so those without a link come from third parties' public price tables.
 */

/** The length of a month in AWS's own calculator. */
export const hoursPerMonth = 730;

/** What EC2 instances and network resources cost an hour. */
export const usdPerHour = {
  "t3.nano": 0.006,
  "t3.micro": 0.012,
  "t3.small": 0.024,
  // No source for this region: m6i.large's 0.115 × 1.05, which is their ratio in us-east-1.
  "m7i.large": 0.12075,
  // No source for this region: m7i.large's × 1.3125, which is their ratio in us-east-1.
  "r7i.large": 0.1585,
  // https://cloudpipelines.pages.dev/guides/aws-nat-gateway-pricing-2026/ says 0.048 to 0.052.
  natGateway: 0.052,
  // https://cloudburn.io/blog/aws-nat-gateway-pricing
  publicAddress: 0.005,
  endpointPerZone: 0.012,
  // From a price table of 2017.
  loadBalancer: 0.027,
} as const;

/** What storage, keys, DNS and CloudWatch cost a month. */
export const usdPerMonth = {
  // https://hendric-jabs.de/2023/11/02/gp3-in-2-minuten/
  gp3GiB: 0.0952,
  // https://aws.amazon.com/kms/pricing/
  kmsKey: 1,
  // https://ns1.com/resources/aws-dns
  hostedZone: 0.5,
  // https://cal53.calculator.city/cloudwatch-custom-metrics-calculator/
  metric: 0.3,
  alarm: 0.1,
  // No source.
  dashboard: 3,
  // An idle agent makes 18 calls a minute: 5 S3 puts and lists, 12 gets, one to CloudWatch (counted
  // in the lab). A follower adds 2 lists to watch the log archive. S3 makes up to 17 to KMS. Only
  // KMS's price has a source for this region.
  agentRequests: 4.4,
} as const;
