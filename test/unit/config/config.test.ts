/** Tests which stack settings are accepted, and the messages for the others. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

import { describeProblems, remedyOf } from "../../../components/contract/problems.ts";
import { publishedSums } from "../../../components/plan/machine/releases.ts";
import { describeUnseen, readConfig, type RawConfig } from "../../../config.ts";

/** Pulumi hands over text; lists and objects as JSON. */
function raw(values: Record<string, unknown>): RawConfig {
  return Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => [
        key.includes(":") ? key : `etcd-cluster:${key}`,
        typeof value === "string" ? value : JSON.stringify(value),
      ]),
  );
}

const hash = "0".repeat(64);
const sum = (archive: string): string => publishedSums[`${archive}.tar.gz`] ?? "";
const base = {
  "aws:region": "eu-central-1",
  adminCidrs: ["198.51.100.0/24"],
};
const subnets = (letters: string) =>
  Array.from(letters, (letter, index) => ({
    zone: `eu-central-1${letter}`,
    privateSubnetId: `subnet-0000000${index}`,
    publicSubnetId: `subnet-1000000${index}`,
  }));

const noFiles = (path: string): string => {
  throw new Error(`no such file: ${path}`);
};

function problemsOf(values: Record<string, unknown>) {
  return readConfig(raw({ ...base, ...values }), noFiles).problems;
}

/** Settings with one problem: its rule and remedy, then its path, unless it is the last setting, and its value, unless it is what is there. */
type Bad = [Record<string, unknown>, RegExp, RegExp, string?, unknown?];

function lastPath(values: object): string {
  const [key = "", value] = Object.entries(values).at(-1) ?? [];
  const isMap = typeof value === "object" && value !== null && !Array.isArray(value);
  return isMap ? `${key}.${lastPath(value as object)}` : key;
}

const valueAt = (values: unknown, path: string): unknown =>
  path
    .split(/[.[\]"]+/)
    .filter((key) => key !== "")
    .reduce((value, key) => (value as Record<string, unknown> | undefined)?.[key], values);

const bad: Bad[] = [
  [{ maxRequestMiB: 16 }, /0\.5 from 1\.5 to 10/, /choose one/],
  [{ maxRequestMiB: 1.7 }, /0\.5 from 1\.5 to 10/, /choose one/],
  [{ maxTxnOps: 10_001 }, /whole number from 128 to 10000/, /choose one/],
  [
    { endpointNames: ["etcd.corp.example", "https://etcd.corp.example"] },
    /without protocol or port/,
    /192\.0\.2\.7/,
    "endpointNames[1]",
  ],
  [
    { endpointNames: ["*.example"] },
    /without protocol or port/,
    /\*\.corp\.example/,
    "endpointNames[0]",
  ],
  [
    { endpointNames: Array.from({ length: 21 }, (_, n) => `e${n}.example`) },
    /at most 20.*wildcard/,
    /leave out 1$/,
    "endpointNames",
    "21 entries",
  ],
  [{ size: 2 }, /even size/, /choose 1/],
  [{ size: 4 }, /even size/, /choose 3/],
  [{ size: 6 }, /even size/, /choose 5/],
  [{ size: 9 }, /1, 3, 5 or 7.*slower/, /choose 7/],
  [{ size: 0 }, /1, 3, 5 or 7/, /choose 3/],
  [{ size: 2.5 }, /1, 3, 5 or 7/, /choose 1/],
  [{ size: "three" }, /a number is expected/, /correct it/],
  [
    { zones: ["eu-central-1a", "eu-central-1b"] },
    /3 members tolerate 1 failures.*need 3 zones/,
    /more zones.*size 1/,
  ],
  [{ size: 1, zones: [] }, /need 1 zones/, /list a zone/],
  [
    { zones: ["eu-central-1a", "eu-west-1b", "eu-central-1c"] },
    /not an availability zone of eu-central-1/,
    /eu-central-1a/,
    "zones[1]",
  ],
  [
    { zones: ["eu-central-1a", "eu-central-1b", "eu-central-1"] },
    /not an availability zone/,
    /eu-central-1a/,
    "zones[2]",
  ],
  [{ zones: ["eu-central-1a", "eu-central-1b", "eu-central-1b"] }, /listed twice/, /once/],
  [
    { "aws:region": "us-west-1" },
    /need 3 zones/,
    /another region/,
    "zones",
    ["us-west-1a", "us-west-1b"],
  ],
  [
    { "aws:region": "eu-middle-1" },
    /does not know this AWS region/,
    /eu-central-1.* list its zones in `zones`/,
  ],
  // AWS's API has another domain there.
  [
    { "aws:region": "eusc-de-east-1", zones: ["a", "b", "c"].map((z) => `eusc-de-east-1${z}`) },
    /does not know this AWS region/,
    /eu-central-1/,
    "aws:region",
  ],
  [
    { "aws:region": "eu-middle-1", zones: ["eu-middle-1a", "eu-middle-1b", "eu-central-1c"] },
    /not an availability zone of eu-middle-1/,
    /eu-middle-1a/,
    "zones[2]",
  ],
  [
    { "aws:region": "us-gov-west-1" },
    /no images in us-gov-west-1/,
    /copy an image.*set amiId/,
    "amiId",
  ],
  [
    { "aws:region": "__proto__", zones: ["x", "y", "z"] },
    /does not know this AWS region/,
    /eu-central-1/,
    "aws:region",
  ],
  [{ vpcCidr: "10.42.0.0" }, /four numbers.*slash/, /10\.42\.0\.0\/16/],
  [
    { vpcCidr: "10.42.1.0/16" },
    /bits after the prefix are not zero/,
    /around it is 10\.42\.0\.0\/16/,
  ],
  [{ vpcCidr: "10.42.0.256/24" }, /up to 255/, /10\.42\.0\.0\/16/],
  [{ vpcCidr: "10.0.0.0/8" }, /\/16 at most/, /smaller/],
  [{ vpcCidr: "10.42.0.0/26" }, /\/30, which is too small: AWS's smallest is \/28/, /\/24/],
  [{ vpcCidr: "169.254.0.0/16" }, /overlaps 169\.254\.0\.0\/16.*metadata/, /private block/],
  [{ vpcCidr: "239.1.0.0/16" }, /overlaps 224\.0\.0\.0\/3/, /private block/],
  [{ adminCidrs: [] }, /at least one block must be allowed/, /pulumi up/],
  [{ adminCidrs: ["0.0.0.0/0"] }, /whole internet/, /allowAdminFromAnywhere/, "adminCidrs[0]"],
  [
    { adminCidrs: ["198.51.100.0/24", "0.0.0.0/1"] },
    /whole internet/,
    /allowAdminFromAnywhere/,
    "adminCidrs[1]",
  ],
  [{ adminCidrs: ["198.51.100.7/24"] }, /not zero/, /198\.51\.100\.0\/24$/, "adminCidrs[0]"],
  [{ adminCidrs: ["2001:db8::/32"] }, /IPv4 only/, /IPv4 block/, "adminCidrs[0]"],
  [{ adminCidrs: ["198.051.100.7"] }, /without leading zeros/, /\/32/, "adminCidrs[0]"],
  [
    { adminCidrs: [null, "198.51.100.7"] },
    /a later index was set first/,
    /give it a value/,
    "adminCidrs[0]",
    undefined,
  ],
  [{ volumeSizeGiB: "20GiB" }, /without a unit/, /correct it/],
  [
    { bastion: { host: "b.example", hostKey: "ssh-rsa AAAA", privateKey: "-----BEGIN ", port: 0 } },
    /1 to 65535/,
    /range/,
  ],
  [
    { backup: "daily" },
    /an object with everyMinutes, keepLast/,
    /set its fields/,
    "backup",
    undefined,
  ],
  [{ backup: { keepDays: "1.000" } }, /separator of thousands/, /correct it/],
  [
    { compaction: "1h" },
    /for mode alone, one of periodic, revision, off/,
    /set its fields/,
    "compaction",
    undefined,
  ],
  [{ clientCertificates: "false" }, /names with values/, /correct it/],
  [{ electionTimeoutMs: 499 }, /500 to 5000/, /range/],
  [
    { electionTimeoutMs: 999, heartbeatIntervalMs: 200 },
    /which is 999, is at least five/,
    /at most 199$/,
  ],
  [
    { compaction: { mode: "off", retentionMinutes: 5 } },
    /for the mode periodic, and the mode is off/,
    /leave it out/,
  ],
  [
    { compaction: { retentionRevisions: 500, retentionMinutes: 5 } },
    /the mode is revision/,
    /leave it out/,
  ],
  [
    { compaction: "revision" },
    /needs the number/,
    /10000/,
    "compaction.retentionRevisions",
    undefined,
  ],
  [{ logLevel: "verbose" }, /one of debug, info, warn, error/, /correct it/],
  [
    { clientCertificates: ["root"] },
    /full access/,
    /another name/,
    'clientCertificates["root"]',
    "root",
  ],
  [
    { tags: { Since: "2026-12-26 00:00:00 +0000 UTC" } },
    /adds a time of day/,
    /in quotes, as 2026-12-26$/,
    'tags["Since"]',
    "2026-12-26 00:00:00 +0000 UTC",
  ],
  [
    { adminCidrs: ["198.51.100.0/24", "198.51.100.7/32"] },
    /overlaps 198\.51\.100\.0\/24/,
    /larger/,
    "adminCidrs[1]",
  ],
  [{ adminCidrs: ["10.42.3.0/24"] }, /overlaps the VPC/, /vpcCidr/, "adminCidrs[0]"],
  [
    { clientCidrs: ["0.0.0.0/0"] },
    /never opened to the whole internet/,
    /clientSecurityGroup/,
    "clientCidrs[0]",
  ],
  [
    { clientCidrs: ["10.1.0.0/16", "10.1.2.0/24"] },
    /overlaps 10\.1\.0\.0\/16/,
    /larger/,
    "clientCidrs[1]",
  ],
  [
    { adminCidrs: Array.from({ length: 41 }, (_, i) => `198.51.100.${i}/32`) },
    /at most 40/,
    /leave out 1$/,
    "adminCidrs",
    "41 entries",
  ],
  [{ etcdVersion: "3.6.13" }, /oldest supported patch of 3\.6 is 3\.6\.14/, /3\.6\.17/],
  [{ etcdVersion: "3.5.26" }, /oldest supported patch of 3\.5 is 3\.5\.33.*3\.5\.32/, /3\.5\.36/],
  [{ etcdVersion: "3.8.0" }, /no stable release/, /3\.6\.17/],
  [{ etcdVersion: "3.4.45" }, /not supported/, /3\.6\.17/],
  [{ etcdVersion: "3.6" }, /three numbers/, /3\.6\.17/],
  [{ etcdVersion: "latest" }, /three numbers/, /3\.6\.17/],
  [{ volumeSizeGiB: 20, backendQuotaGiB: 8 }, /\(20 GiB\).*three times/, /24 or more/],
  [{ volumeSizeGiB: 100, backendQuotaGiB: 16 }, /0\.25 to 8/, /range/],
  [
    { grpcGateway: true, accessControl: { enabled: true } },
    /does not pass on the client certificate's name/,
    /turn one of the two off/,
    "grpcGateway",
  ],
  [{ backendQuotaGiB: 0 }, /0\.25 to 8/, /range/],
  [{ backendQuotaGiB: 0.3 }, /multiple of 0\.25/, /range/],
  [{ volumeSizeGiB: 65_537 }, /3 to 65536/, /range/],
  [{ volumeSizeGiB: 20.5 }, /whole number/, /range/],
  [{ volumeIops: 2999 }, /3000 to 80000/, /range/],
  [{ volumeIops: 12_000 }, /500 IOPS per GiB, here 10000/, /volumeSizeGiB/],
  [{ volumeThroughputMiBps: 1000 }, /quarter MiB.*here 750/, /4000 or more/],
  [
    { spot: true, deletionProtection: true },
    /all spot instances at once/,
    /deletionProtection to false/,
    "spot",
  ],
  [{ rootVolumeSizeGiB: 2 }, /8 to 1024/, /range/],
  [
    { instanceType: "m7g.large", amiId: "ami-0123456789abcdef0" },
    /image of all machines.*amd64, and the members' m7g\.large is arm64/,
    /t4g\.micro/,
    "bastionInstanceType",
    "t3.micro",
  ],
  ...["t2.medium", "m4.large", "c4.large", "r4.large", "i3.large"].map((instanceType): Bad => [
    { instanceType },
    /older than Nitro/,
    /m7i\.large/,
    "instanceType",
    instanceType,
  ]),
  [{ instanceType: "large" }, /family and a size/, /m7i\.large/],
  [
    {
      existingNetwork: { vpcId: "vpc-01234567" },
      zones: ["a", "b", "c"].map((z) => `eu-central-1${z}`),
    },
    /needs a list of its subnets/,
    /privateSubnetId/,
    "existingNetwork.subnets",
    [],
  ],
  [
    {
      existingNetwork: { vpcId: "vpc-01234567", subnets: subnets("ab") },
      zones: ["a", "b", "c"].map((z) => `eu-central-1${z}`),
    },
    /no subnets for eu-central-1c/,
    /add them/,
    "existingNetwork.subnets",
    ["eu-central-1a", "eu-central-1b"],
  ],
  [
    { existingNetwork: { vpcId: "my-vpc", subnets: subnets("abc") } },
    /not the id of a vpc/,
    /vpc-0123/,
    "existingNetwork.vpcId",
  ],
  [
    { existingNetwork: { vpcId: "vpc-01234567", subnets: subnets("abc"), cidr: "10.0.0.0/16" } },
    /no such setting/,
    /valid names: vpcId, subnets$/,
    "existingNetwork.cidr",
    undefined,
  ],
  [
    { memberAddresses: { m1: "10.42.128.10" } },
    /outside the private subnets, which are the lower half of 10\.42\.0\.0\/16/,
    /inside/,
    'memberAddresses["m1"]',
    "10.42.128.10",
  ],
  [
    { memberAddresses: { m1: "10.42.0.010" } },
    /not an IPv4 address/,
    /10\.42\.0\.10/,
    'memberAddresses["m1"]',
    "10.42.0.010",
  ],
  [
    { memberAddresses: { m4: "10.42.0.10" } },
    /no such member/,
    /m1 to m3/,
    'memberAddresses["m4"]',
    "10.42.0.10",
  ],
  [
    { memberAddresses: { "m1; rm -rf /": "10.42.0.10" } },
    /no such member/,
    /m1 to m3/,
    'memberAddresses["m1; rm -rf /"]',
    "10.42.0.10",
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
  [{ egress: "proxy" }, /one of nat, natPerZone/, /correct it/],
  [
    { etcdVersion: "3.6.99" },
    /known SHA-256.*none for https:\/\/github\.com\/etcd-io\/.*\/etcd-v3\.6\.99-linux-amd64\.tar\.gz$/,
    /hash of etcd-v3\.6\.99-linux-amd64\.tar\.gz.*\/v3\.6\.99\/SHA256SUMS/,
    "artifacts.etcd.sha256",
  ],
  [
    { artifacts: { node: { url: "https://mirror.example/node.tar.gz" } } },
    /known SHA-256.*none for https:\/\/mirror\.example\/node\.tar\.gz$/,
    /SHASUMS256\.txt/,
    "artifacts.node.sha256",
  ],
  [
    { artifacts: { node: { url: "https://mirror.example/node.tar.gz?token=hunter2" } } },
    /none for https:\/\/mirror\.example\/node\.tar\.gz$/,
    /SHASUMS256\.txt/,
    "artifacts.node.sha256",
  ],
  [
    { artifacts: { node: { url: "https://me:hunter2@mirror.example/node", sha256: hash } } },
    /by https, without a user and a password/,
    /https URL/,
    "artifacts.node.url",
    "https://mirror.example/node",
  ],
  [
    { etcdVersion: "3.6.17", artifacts: { etcd: { sha256: sum("etcd-v3.6.14-linux-amd64") } } },
    /hash of etcd-v3\.6\.14-linux-amd64\.tar\.gz, but etcd-v3\.6\.17-linux-amd64\.tar\.gz is needed/,
    /leave it out/,
  ],
  [
    {
      instanceType: "m7g.large",
      artifacts: {
        node: {
          url: "https://mirror.example/node-v24.22.3-linux-x64.tar.gz",
          sha256: sum("node-v24.22.3-linux-x64"),
        },
      },
    },
    /hash of node-v24\.22\.3-linux-x64\.tar\.gz, but node-v24\.22\.3-linux-arm64\.tar\.gz is needed/,
    /leave it out/,
  ],
  [{ artifacts: { node: { sha256: "abc" } } }, /64 lower-case/, /sha256sum/],
  [{ artifacts: { node: { sha256: hash, url: "http://x/y" } } }, /https/, /https/],
  [{ artifacts: { node: { path: "/nowhere" } } }, /cannot be read.*no such file/, /absolute path/],
  [{ amiId: "debian" }, /ami-0123/, /correct it/],
  [{ certificateValidityDays: 7 }, /30 to 1825/, /range/],
  [{ recovery: { quorumLossSeconds: 5 } }, /10 to 86400/, /range/],
  [{ recovery: { volumeLossSeconds: 29 } }, /30 to 86400/, /range/],
  [{ backup: { everyMinutes: 0 } }, /1 to 1440/, /range/],
  [{ backup: { keepLast: 1 } }, /2 to 10000/, /range/],
  [{ backup: { keepDays: 0.5 } }, /1 to 3650/, /range/],
  [{ backup: { drillEveryHours: 721 } }, /1 to 720/, /range/],
  [{ monitoring: { backupAgeMinutes: 15 } }, /above backup.everyMinutes.*121 to 14400/, /range/],
  [{ monitoring: { drillAgeHours: 24 } }, /above backup.drillEveryHours.*25 to 2160/, /range/],
  [{ monitoring: { certificateDaysLeft: 122 } }, /1 to 121/, /range/],
  [{ monitoring: { topicArn: "alerts" } }, /by its ARN/, /arn:aws:sns/],
  [
    { monitoring: { topicArn: "arn:aws:sns:eu-central-1:123456789012:alerts.fifo" } },
    /standard SNS topic/,
    /arn:aws:sns/,
  ],
  [
    { monitoring: { topicArn: "arn:aws:sns:eu-west-1:123456789012:alerts" } },
    /the topic is in eu-west-1.*only notify topics in eu-central-1/,
    /use a topic in eu-central-1/,
  ],
  [{ monitoring: { email: "a@example.com,b@example.com" } }, /one address/, /etcd@example.com/],
  [
    {
      monitoring: {
        email: "a@example.com",
        topicArn: "arn:aws:sns:eu-central-1:123456789012:alerts",
      },
    },
    /subscriptions are not managed here/,
    /subscribe/,
    "monitoring.email",
  ],
  [{ recovery: { mode: "magic" } }, /one of automatic, manual/, /correct it/],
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
  [{ sise: 3 }, /no such setting/, /valid names: clusterName, size/, "sise", undefined],
  [{ tags: { release: 1.1 } }, /put it in quotes/, /correct it/],
  [{ deletionProtection: "maybe" }, /true or false/, /correct it/],
];

describe("refused, with path, value, rule and remedy", () => {
  test.each(bad)("%j", (...[values, rule, remedy, path = lastPath(values), ...value]) => {
    const problems = problemsOf(values);
    expect(problems).toHaveLength(1);
    const [problem] = problems;
    expect(problem?.path).toBe(path.startsWith("aws:") ? path : `etcd-cluster:${path}`);
    expect(problem?.value).toEqual(value.length > 0 ? value[0] : valueAt(values, path));
    expect(problem?.rule).toMatch(rule);
    expect(problem && remedyOf(problem)).toMatch(remedy);
  });

  test("an even size comes with the table of size, quorum and tolerated failures", () => {
    const message = describeProblems(problemsOf({ size: 4 }));
    expect(message).toMatch(/size {2}quorum {2}tolerated failures\n/);
    expect(message).toMatch(/\n +3 {5}2 {7}1\n +4 {5}3 {7}1\n +5 {5}3 {7}2\n/);
  });

  test("a region must be set", () => {
    const { problems } = readConfig(raw({ ...base, "aws:region": undefined }), noFiles);
    expect(problems.map(({ path }) => path)).toEqual(["aws:region"]);
    expect(describeUnseen(problems, {}, [])).toMatch(
      /\n +pulumi config set aws:region eu-central-1$/,
    );
  });

  test("all problems come in one message, each once", () => {
    const problems = problemsOf({
      size: 4,
      etcdVersion: "3.8.0",
      adminCidrs: "everybody",
      sise: 1,
    });
    const message = describeProblems(problems);
    expect(message).toMatch(
      /^The etcd cluster cannot be built as configured \(4 problems\); nothing was changed\./,
    );
    for (const path of ["size", "etcdVersion", "adminCidrs", "sise"]) {
      expect(message.match(RegExp(`- etcd-cluster:${path}\\b`, "g"))).toHaveLength(1);
    }
    expect(message.match(/Remedy: /g)).toHaveLength(4);
  });

  test("what is under an unknown name is not shown, nor any part of what is encrypted", () => {
    const key = `-----BEGIN PRIVATE KEY-----\n${"hunter2\n".repeat(40)}`;
    const values = {
      ...base,
      password: key,
      accessControl: { users: { app: { password: "hunter2" } } },
      backup: { password: "hunter2" },
      clusterName: "etcd\nhunter2",
      adminCidrs: ["203.0.113.0/24", "203.0.113.9/32"],
      size: 4,
    };
    const settings = raw(values);
    const { problems } = readConfig(settings, noFiles);
    const encrypted = ["clusterName", "adminCidrs", "size"].map((name) => `etcd-cluster:${name}`);
    const message = describeUnseen(problems, settings, encrypted);
    expect(message).not.toMatch(/BEGIN|hunter2|203\.0\.113/);
    const beginnings = Array.from(message.matchAll(/^ {2}- (.*?): /gm), ([, words]) => words);
    expect(beginnings).toEqual([
      "etcd-cluster:password",
      "etcd-cluster:accessControl.users.app",
      "etcd-cluster:backup.password",
      'etcd-cluster:clusterName is "[secret]"',
      'etcd-cluster:size is "[secret]"',
      'etcd-cluster:adminCidrs[1] is "[secret]"',
      'etcd-cluster:domain is "[secret].internal"',
    ]);
  });

  test("a long value does not drown the message", () => {
    const [problem] = problemsOf({ clusterName: "x".repeat(5000), domain: "etcd.internal" });
    expect(problem && describeProblems([problem]).length).toBeLessThan(600);
  });
});

const good: Record<string, unknown>[] = [
  {},
  { "aws:region": "eu-middle-1", zones: ["a", "b", "c"].map((z) => `eu-middle-1${z}`) },
  { size: 1, zones: ["eu-central-1b"] },
  { size: 1 },
  { size: 5 },
  { "aws:region": "us-east-1", size: 7, zones: ["a", "b", "c", "f"].map((z) => `us-east-1${z}`) },
  { "aws:region": "ap-northeast-1" },
  { "aws:region": "us-west-1", size: 1 },
  { vpcCidr: "192.168.7.0/24" },
  { vpcCidr: "100.64.0.0/18" },
  { egress: "natPerZone" },
  { egress: "vpcEndpoints" },
  { existingNetwork: { vpcId: "vpc-0123456789abcdef0", subnets: subnets("abc") } },
  {
    existingNetwork: { vpcId: "vpc-01234567", subnets: subnets("abcd") },
    zones: ["b", "c", "d"].map((z) => `eu-central-1${z}`),
  },
  { memberAddresses: { m1: "10.42.0.10", m2: "10.42.16.10", m3: "10.42.32.10" } },
  { adminCidrs: ["0.0.0.0/0"], allowAdminFromAnywhere: true },
  { clientCidrs: ["10.42.0.0/16", "10.7.0.0/16"] },
  { etcdVersion: "3.5.33" },
  { etcdVersion: "3.7.1" },
  { etcdVersion: "3.6.20", artifacts: { etcd: { sha256: hash } } },
  { backendQuotaGiB: 0.25 },
  { backendQuotaGiB: 8, volumeSizeGiB: 24 },
  { volumeSizeGiB: 160, volumeIops: 80_000, volumeThroughputMiBps: 2000 },
  { instanceType: "m7g.large" },
  { bastionInstanceType: "t4g.nano" },
  {
    instanceType: "c7gn.large",
    bastionInstanceType: "a1.medium",
    amiId: "ami-0123456789abcdef0",
  },
  { instanceType: "c7a.medium", bastionInstanceType: "t3a.nano" },
  // On Xen, which is enough for a machine without a data volume.
  { bastionInstanceType: "t2.micro" },
  { "aws:region": "cn-north-1", amiId: "ami-0123456789abcdef0" },
  { kmsKeyArn: `arn:aws:kms:eu-central-1:123456789012:key/mrk-${"0123456789abcdef".repeat(2)}` },
  { amiId: "ami-0123456789abcdef0" },
  { recovery: { mode: "manual" } },
  { backup: { everyMinutes: 1, keepLast: 2, drillEveryHours: 1 } },
  { monitoring: { enabled: false } },
  { monitoring: { email: "etcd.alarms+prod@example.com" } },
  {
    monitoring: {
      topicArn: "arn:aws:sns:eu-central-1:123456789012:alerts",
      backupAgeMinutes: 14_400,
      drillAgeHours: 2160,
      certificateDaysLeft: 121,
    },
  },
  { certificateValidityDays: 30 },
  { clusterName: "a2345678901234567890123z" },
  { tags: { Kostenträger: "Straße 5" } },
  { domain: "etcd.corp.example.com" },
  {
    artifacts: {
      node: { sha256: hash, url: "https://mirror.example/node.tar.gz" },
      etcd: { url: "https://mirror.example/etcd-v3.6.14-linux-amd64.tar.gz?token=x" },
    },
  },
  { artifacts: { etcd: { sha256: sum("etcd-v3.6.14-linux-amd64") } } },
  { artifacts: { node: { url: "https://mirror.example/node-v24.21.0-linux-x64.tar.gz" } } },
  {
    artifacts: {
      node: { url: "https://mirror.example/node", sha256: sum("node-v24.21.0-linux-x64") },
    },
  },
  {
    artifacts: {
      node: {
        url: "https://nodejs.org/dist/v24.21.0/node-v24.21.0-linux-x64.tar.gz",
        sha256: sum("node-v24.21.0-linux-x64"),
      },
    },
  },
  { "aws:profile": "x", "other:thing": "y" },
];

describe("accepted", () => {
  test.each(good)("%j", (values) => {
    expect(problemsOf(values)).toEqual([]);
  });

  test("a value of another type is taken for what it says", () => {
    const { config, problems } = readConfig(
      raw({
        ...base,
        tags: { Account: 123456789012, Billed: true },
        accessControl: { enabled: "true", users: { app: [{ prefix: 42, access: "read" }] } },
        backup: { keepDays: "20" },
      }),
      noFiles,
    );
    expect(problems).toEqual([]);
    expect(config.args).toMatchObject({
      tags: { Account: "123456789012", Billed: "true" },
      accessControl: { enabled: true, users: { app: [{ prefix: "42", access: "read" }] } },
      backup: { keepDays: 20 },
    });
  });

  test("local artifacts are hashed", () => {
    const artifacts = { node: { path: "/a" }, etcd: { path: "/b", sha256: hash } };
    const { config, problems } = readConfig(raw({ ...base, artifacts }), (path) =>
      path === "/a" ? "1".repeat(64) : noFiles(path),
    );
    expect(problems).toEqual([]);
    expect(config.args.artifacts?.node?.sha256).toBe("1".repeat(64));
  });

  test.each(["dev", "prod"])("the stack file %s", (stack) => {
    const text = readFileSync(
      join(import.meta.dirname, "..", "..", "..", `Pulumi.${stack}.yaml`),
      "utf8",
    );
    const { config } = parse(text) as { config: Record<string, unknown> };
    expect(readConfig(raw(config), noFiles).problems).toEqual([]);
  });
});
