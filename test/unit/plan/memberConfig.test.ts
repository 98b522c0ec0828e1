/** Tests a member's desired state. */

import { createHash } from "node:crypto";

import {
  memberConfigSchema,
  parseMemberConfig,
  renderMemberConfig,
  type MemberConfig,
} from "../../../components/contract/stored/memberConfig.ts";
import { checkKmsKeyArn } from "../../../components/plan/settings/kmsKey.ts";

describe("a member's desired state", () => {
  const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  const config: MemberConfig = {
    schema: 1,
    cluster: "etcd-dev",
    region: "eu-central-1",
    bucket: "etcd-dev-bucket",
    member: "m1",
    zone: "eu-central-1a",
    address: "10.42.0.11",
    volume: {
      id: "vol-0123456789abcdef0",
      device: "/dev/sdf",
      sizeGiB: 20,
      iops: 3000,
      throughputMiBps: 125,
      kmsKeyArn: "arn:aws:kms:eu-central-1:123456789012:key/11111111-2222-4333-8444-555555555555",
    },
    artifacts: {
      node: { sha256: "a".repeat(64) },
      agent: { sha256: "b".repeat(64) },
      etcd: { sha256: "c".repeat(64), version: "3.6.14" },
    },
    etcd: { environment: { ETCD_NAME: "m1" } },
    certificates: {
      authorities: "1",
      clientCa: pem,
      peerCa: pem,
      server: pem + pem,
      peer: pem,
      agent: pem,
      revoked: [],
    },
    parameters: {
      serverKey: "/etcd-dev/m1/server-key",
      peerKey: "/etcd-dev/m1/peer-key",
      agentKey: "/etcd-dev/m1/agent-key",
      sshHostKey: "/etcd-dev/m1/ssh-host-key",
    },
    initialMembers: [{ name: "m1", address: "10.42.0.11", volumeId: "vol-0123456789abcdef0" }],
    recovery: { mode: "automatic", quorumLossSeconds: 180, volumeLossSeconds: 600 },
    access: { enabled: false, users: [] },
    backup: { everyMinutes: 15, keepLast: 96, drillEveryHours: 24 },
  };

  test("a later release's settings are accepted under extensions, and nowhere else", () => {
    const later = { keepDays: 30, retention: { minutes: 5 } };
    const { text, sha256 } = renderMemberConfig({ ...config, extensions: later });
    expect(parseMemberConfig(text, sha256)).toEqual({ ...config, extensions: later });
    expect(memberConfigSchema.safeParse({ ...config, ...later }).success).toBe(false);
  });

  test("a rendered document can be read, and only with its hash", () => {
    const { text, sha256 } = renderMemberConfig(config);
    expect(sha256).toBe(createHash("sha256").update(text).digest("hex"));
    expect(parseMemberConfig(text, sha256)).toEqual(config);
    expect(() => parseMemberConfig(`${text} `, sha256)).toThrow(/has the hash/);
  });

  test("a multi-Region key is accepted everywhere", () => {
    const kmsKeyArn = `arn:aws:kms:eu-central-1:123456789012:key/mrk-${"0123456789abcdef".repeat(2)}`;
    expect(checkKmsKeyArn(kmsKeyArn, "eu-central-1")).toBeUndefined();
    const { text, sha256 } = renderMemberConfig({
      ...config,
      volume: { ...config.volume, kmsKeyArn },
    });
    expect(parseMemberConfig(text, sha256).volume.kmsKeyArn).toBe(kmsKeyArn);
  });

  const refused: [string, unknown][] = [
    ["an unknown field", { ...config, extra: 1 }],
    ["an unknown field inside", { ...config, volume: { ...config.volume, format: true } }],
    ["another schema", { ...config, schema: 2 }],
    [
      "a variable that the agent owns",
      { ...config, etcd: { environment: { ETCD_INITIAL_CLUSTER_STATE: "new" } } },
    ],
    ["a variable of something else", { ...config, etcd: { environment: { LD_PRELOAD: "/x.so" } } }],
    [
      "a value with a line break",
      { ...config, etcd: { environment: { ETCD_NAME: "m1\nETCD_X=1" } } },
    ],
    ["a value with quotes", { ...config, etcd: { environment: { ETCD_NAME: '"m1"' } } }],
    ["a member's name with a path", { ...config, member: "m1/../m2" }],
    [
      "a private key among certificates",
      {
        ...config,
        certificates: {
          ...config.certificates,
          server: pem.replaceAll("CERTIFICATE", "PRIVATE KEY"),
        },
      },
    ],
    ["itself with another address", { ...config, address: "10.42.0.12" }],
    ["itself with another volume", { ...config, volume: { ...config.volume, id: "vol-00000000" } }],
    [
      "two members with one address",
      {
        ...config,
        initialMembers: [
          ...config.initialMembers,
          { name: "m2", address: "10.42.0.11", volumeId: "vol-11111111" },
        ],
      },
    ],
    [
      "an unhurried hash",
      { ...config, artifacts: { ...config.artifacts, node: { sha256: "A".repeat(64) } } },
    ],
    [
      "an impatient recovery",
      { ...config, recovery: { ...config.recovery, quorumLossSeconds: 1 } },
    ],
    ["backups without a pause", { ...config, backup: { ...config.backup, everyMinutes: 0 } }],
    ["one backup only", { ...config, backup: { ...config.backup, keepLast: 1 } }],
    ["an unknown setting", { ...config, backup: { ...config.backup, keepWeeks: 4 } }],
    [
      "a volume given up at once",
      { ...config, recovery: { ...config.recovery, volumeLossSeconds: 1 } },
    ],
  ];

  test.each(refused)("%s is refused", (_, value) => {
    expect(memberConfigSchema.safeParse(value).success).toBe(false);
  });
});
