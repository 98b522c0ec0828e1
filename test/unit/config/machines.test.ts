/** Tests the settings of machines and volumes. */

import { accepts, refuses, type Bad } from "./settings.ts";

refuses([
  [{ volumeSizeGiB: "20GiB" }, /without a unit/, /correct it/],
  [{ volumeSizeGiB: 20, backendQuotaGiB: 8 }, /\(20 GiB\).*three times/, /24 or more/],
  [{ volumeSizeGiB: 100, backendQuotaGiB: 16 }, /0\.25 to 8/, /range/],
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
  [{ amiId: "debian" }, /ami-0123/, /correct it/],
]);

accepts([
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
  { kmsKeyArn: `arn:aws:kms:eu-central-1:123456789012:key/mrk-${"0123456789abcdef".repeat(2)}` },
  { amiId: "ami-0123456789abcdef0" },
]);
