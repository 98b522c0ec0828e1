/** Tests the account checks before `etcd-cluster accept` starts. */

import {
  lacksPulumiPassphrase,
  findPreflightProblems,
  parseAssumedRoleName,
  listUnknownPreflightFacts,
  chooseAcceptanceZones,
  type AccountPreflightFacts,
} from "../../../scripts/accept/preflight.ts";

const good: AccountPreflightFacts = {
  region: "eu-central-1",
  account: "123456789012",
  offered: {
    "t3.small": ["c", "-ham-1a", "a", "b", "d"].map((end) => `eu-central-1${end}`),
    // A Local Zone has both types, and is none that the run takes.
    "t3.micro": ["-ham-1a", "a", "c", "d"].map((end) => `eu-central-1${end}`),
  },
  vcpus: { most: 32, used: 20 },
  addresses: { most: 5, used: 3 },
  networks: { most: 5, used: 4 },
  hasImage: true,
  denied: [],
  credentialMinutes: 130,
  clockAhead: -5,
};

test("an account with just enough of everything", () => {
  expect(findPreflightProblems(good)).toEqual([]);
  expect(listUnknownPreflightFacts(good)).toEqual([]);
  expect(chooseAcceptanceZones(good)).toEqual(["eu-central-1a", "eu-central-1c", "eu-central-1d"]);
});

test.each<[string, Partial<AccountPreflightFacts>, RegExp]>([
  [
    "a new account",
    { vcpus: { most: 5, used: 0 } },
    /^vCPUs .*12 are needed, but 0 of .* 5 here are in use/,
  ],
  ["no address left", { addresses: { most: 5, used: 4 } }, /^elastic addresses: 2 are needed/],
  ["no VPC left", { networks: { most: 5, used: 5 } }, /^VPCs: 1 are needed/],
  ["two zones", { offered: { ...good.offered, "t3.micro": ["eu-central-1a"] } }, /only 1 zones/],
  ["no image", { hasImage: false }, /^image: /],
  [
    "credentials that end too early",
    { credentialMinutes: 129.9 },
    /expire in 129 minutes, but 130 /,
  ],
  ["a clock that is fast", { clockAhead: 61 }, /^clock: .* by 61 s/],
  ["a reader's credentials", { denied: ["iam:CreateRole"] }, /may not do iam:CreateRole\. /],
])("%s", (_, bad, message) => {
  const found = findPreflightProblems({ ...good, ...bad });
  expect(found).toHaveLength(1);
  expect(found[0]).toMatch(message);
});

test("a fact that AWS does not reveal is no obstacle, and is listed", () => {
  const silent = { ...good, vcpus: undefined, hasImage: undefined, credentialMinutes: undefined };
  expect(findPreflightProblems(silent)).toEqual([]);
  expect(listUnknownPreflightFacts(silent)).toEqual([
    "the quota of vCPUs",
    "whether Debian has an image",
    expect.stringMatching(/^how long these credentials last, .* 130 minutes are needed; /),
  ]);
});

test.each([
  ["arn:aws:iam::123456789012:user/me", undefined],
  ["arn:aws:sts::123456789012:assumed-role/AWSReservedSSO_Admin_01/me", "AWSReservedSSO_Admin_01"],
])("%s has the role %s", (arn, role) => {
  expect(parseAssumedRoleName(arn)).toBe(role);
});

test.each([
  ["https://app.pulumi.com/me", {}, false],
  ["file://~", {}, true],
  ["s3://state", { PULUMI_CONFIG_PASSPHRASE_FILE: "" }, true],
  // Pulumi takes an empty one.
  ["file://~", { PULUMI_CONFIG_PASSPHRASE: "" }, false],
  ["file://~", { PULUMI_CONFIG_PASSPHRASE_FILE: "/run/phrase" }, false],
])("%s with %j lacks a passphrase: %s", (backend, environment, lacks) => {
  expect(lacksPulumiPassphrase(backend, environment)).toBe(lacks);
});
