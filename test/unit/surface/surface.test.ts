/** Compares what a user's program or script can rely on with its snapshots. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { MockMonitor } from "@pulumi/pulumi/runtime/mocks.js";

import type { EtcdClusterArgs } from "../../../components/index.ts";
import { parseStackConfig } from "../../../config.ts";
import { renderJsonReport } from "../../../scripts/accept/report.ts";
import { acceptanceStepNames } from "../../../scripts/accept/stepList.ts";
import { recordCluster } from "../../support/cluster.ts";
import { root } from "../docs/files.ts";
import { jsonFields, printedJson } from "./commandLine.ts";
import { exportsOf } from "./exportedTypes.ts";
import { assertOnlyGrows, expectGoldenList, linesOf } from "./goldenList.ts";

const golden = (name: string): string => join(import.meta.dirname, "golden", `${name}.txt`);

test("the package's exports, the component's arguments and outputs, and the stack's outputs", () => {
  const folder = join(root, "components");
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as {
    exports: { ".": { "etcd-cluster-source": string } };
  };
  const entry = join(folder, exports["."]["etcd-cluster-source"]);
  const [ofPackage = [], ofStack = []] = exportsOf([entry, join(root, "index.ts")]);
  const imports = Object.keys(exports).map((path) => `import ${join("etcd-cluster", path)}`);
  expectGoldenList("package", [...imports, ...ofPackage]);
  expectGoldenList("stack-outputs", ofStack);
});

test("the stack's settings, whose types are those of the component's arguments", () => {
  const names = linesOf(golden("package")).flatMap(
    (line) => /(?<=^EtcdCluster\(2\)\.)\w+(?=\??:)/.exec(line) ?? [],
  );
  const keys = names.map((name) => `etcd-cluster:${name}`);
  // No setting takes this value, so the program refuses each: for its value, or as unknown.
  const isKnown = (key: string): boolean =>
    parseStackConfig({ [key]: "[[null]]" }, String).problems.every(
      ({ rule }) => !rule.includes("no such"),
    );
  expect(isKnown("etcd-cluster:nonsense")).toBe(false);
  const own = keys.filter((key) => key !== "etcd-cluster:region");
  expectGoldenList("settings", own.filter(isKnown));
});

test("the fields of JSON for programs", () => {
  const hostKey = "ssh-ed25519 AAAA";
  const outputs = {
    bastionHost: "",
    bastionHostKey: "",
    members: ["m1", "m2"].map((name) => ({
      name,
      zone: "eu-central-1a",
      address: "10.42.0.4",
      volumeId: "vol-01",
      groupName: name,
    })),
    memberHostKeys: { m1: hostKey, m2: hostKey },
    sshPrivateKey: "-----BEGIN not a key",
    etcdVersion: "3.6.17",
  };
  // scripts/agent/commands/typeAssertions.ts checks that the agent still has these fields.
  const agent = { state: "waiting", wait: "volume", reason: "attaching" };
  const upkeep = {
    at: 1,
    problems: { backup: "refused" },
    newest: { key: "backups/m1/a.db", takenAt: 1 },
    drill: { at: 1, ok: true, by: "m1", said: "good" },
    defragmentation: { at: 1, said: "done" },
  };
  const m1 = {
    instanceId: "i-1",
    memberId: "a1",
    clusterId: "c1",
    role: "leader",
    version: "3.6.17",
    revision: 7,
    dbSizeBytes: 20_480,
    health: "healthy",
    notice: "retires",
    agent,
    upkeep,
  };
  const taken = {
    key: "backups/m1/a.db",
    member: "m1",
    rank: { generation: 1, term: 2, index: 3 },
    revision: 7,
    takenAt: 1,
    sha256: "a".repeat(64),
  };
  const status = printedJson(["status", "--json"], outputs, { m1, m2: { instanceId: "i-2" } });
  const backup = printedJson(["backup", "create", "--json", "--member=m1"], outputs, { m1: taken });
  const acceptance = renderJsonReport({
    day: "2026-12-18",
    region: "eu-central-1",
    isAws: false,
    versions: { Node: "24.22.3" },
    outcomes: Object.fromEntries(
      acceptanceStepNames.map((name) => [name, { seconds: 1, but: "slowly", failure: "failed" }]),
    ),
    answers: { blankVolume: "zeros", machineEnded: 200 },
    unanswered: { alarmSpeaks: "not asked" },
    left: ["a bucket"],
  });
  expectGoldenList("json", [
    ...jsonFields("status --json ", status),
    ...jsonFields("backup create --json ", backup),
    ...jsonFields("acceptance.json ", JSON.parse(acceptance)),
  ]);
});

test("the URNs of clusters with every optional part", async () => {
  const subnets = ["a", "b", "c"].map((letter, at) => ({
    zone: `eu-central-1${letter}`,
    privateSubnetId: `subnet-0000000${at}`,
    publicSubnetId: `subnet-0000001${at}`,
  }));
  const variants: readonly Partial<EtcdClusterArgs>[] = [
    {},
    { size: 7, egress: "natPerZone", clientCidrs: ["192.0.2.0/24"] },
    {
      egress: "vpcEndpoints",
      certificateAuthorities: "1+2",
      backup: { secondRegion: "eu-west-1" },
      monitoring: { email: "etcd@example.com" },
    },
    { existingNetwork: { vpcId: "vpc-0123456789abcdef0", subnets }, bastion: { create: false } },
  ];
  const urns: string[] = [];
  // The engine's URN has the types of all ancestors; that of Pulumi's mocks only the parent's.
  const spy = jest
    .spyOn(MockMonitor.prototype as unknown as { newUrn(...words: string[]): string }, "newUrn")
    .mockImplementation((parent = "", type = "", name = "") => {
      const ancestors = parent.split("::")[2] ?? "pulumi:pulumi:Stack";
      const types = ancestors === "pulumi:pulumi:Stack" ? type : `${ancestors}$${type}`;
      if (type !== "pulumi:pulumi:Stack") urns.push(`${types}::${name}`);
      return `urn:pulumi:test::etcd-cluster::${types}::${name}`;
    });
  try {
    for (const args of variants) {
      await recordCluster(args, (cluster) => cluster.issueClientCertificate("app"));
    }
  } finally {
    spy.mockRestore();
  }
  assertOnlyGrows(golden("urns"), urns);
});
