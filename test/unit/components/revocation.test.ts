/** Tests revoking a client's key, delivering its connection, and rotating the roots. */

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { clientLedgerSchema } from "../../../components/contract/stored/runRecords.ts";
import { EtcdCluster, type EtcdClusterArgs } from "../../../components/index.ts";
import {
  checkKeyOwners,
  checkRevocations,
  listRevokedCertificates,
  pruneCertificates,
} from "../../../components/plan/changes/revocation.ts";
import { checkClusterTransition } from "../../../components/plan/changes/transition.ts";
import {
  resolveClusterOptions,
  type ClusterOptions,
} from "../../../components/plan/settings/options.ts";
import { validateCertificateSettings } from "../../../components/plan/settings/validateCertificates.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { record } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const pem = (text: string) => `-----BEGIN CERTIFICATE-----\n${text}\n-----END CERTIFICATE-----\n`;
const entry = (client: string, key: number, text: string, endsAt = "2099-01-01T00:00:00Z") => ({
  client,
  key,
  endsAt,
  pem: pem(text),
});
const certificates = [
  entry("shop", 1, "first"),
  entry("shop", 1, "renewed"),
  entry("shop", 2, "next"),
  entry("constructor", 1, "other"),
];
const ledger = (revokedKeys = {}) => clientLedgerSchema.parse({ certificates, revokedKeys });

async function run(args: Partial<EtcdClusterArgs>, remembered = {}) {
  const build = () => new EtcdCluster("etcd", { ...minimalArgs, size: 1, ...args });
  const recording = await record(build, outputs, answers, remembered);
  const { inputs } = recording.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config");
  return { ...recording, desired: JSON.parse(String(inputs["content"])) as MemberConfig };
}

describe("revocation", () => {
  test("takes every certificate of the revoked keys, and no other", () => {
    expect(listRevokedCertificates(ledger(), { shop: 1 })).toEqual([pem("first"), pem("renewed")]);
  });

  test("a certificate is on record once, until 30 days after it has expired", () => {
    const [kept, gone] = [entry("a", 1, "x", "2030-01-02"), entry("a", 1, "y", "2030-01-01")];
    expect(pruneCertificates([kept, gone, kept], Date.parse("2030-01-31"))).toEqual([kept]);
  });

  test.each<[Record<string, number>, Record<string, number>, string[]]>([
    [{}, { shop: 1 }, []],
    [{ gone: 1 }, { gone: 1 }, []],
    [{ gone: 1 }, {}, []],
    [{ shop: 1 }, {}, ["it was 1, and a revocation cannot be undone"]],
    [{}, { shpo: 1 }, ["no certificate of this client is on record, so nothing would be revoked"]],
  ])("from %j to %j", (from, to, rules) => {
    expect(checkRevocations(ledger(from), to).map(({ rule }) => rule)).toEqual(rules);
  });

  test("the members get the list, and the client's parameter a new key", async () => {
    const found = await run(
      {
        clientCertificates: { shop: { parameterName: "/shop/etcd" }, constructor: {} },
        revokedClientKeys: { shop: 1 },
      },
      { "etcd-cluster:index:Issued": { certificates } },
    );
    expect(found.desired.certificates.revoked).toEqual([pem("first"), pem("renewed")]);
    const parameter = found.find("aws:ssm/parameter:Parameter", "etcd-connection-/shop/etcd");
    expect(parameter.inputs).toMatchObject({ name: "/shop/etcd", type: "SecureString" });
    expect(parameter.secretInputs).toEqual(["value"]);
    expect(JSON.parse(String(parameter.inputs["value"]))).toMatchObject({
      endpoints: [`https://${found.desired.address}:2379`],
      key: outputs["tls:index/privateKey:PrivateKey"]?.("etcd-tls-consumer-shop~key2", {})[
        "privateKeyPemPkcs8"
      ],
    });
  });

  test("the client a@2 does not share its key with a", () => {
    const own: [string, string] = ["consumer-a@2", "a@2"];
    expect(checkKeyOwners([own, own])).toEqual([]);
    expect(checkKeyOwners([own, ["consumer-a@2", "a"]])).toMatchObject([{ value: ["a@2", "a"] }]);
  });
});

describe("the rotation of the roots", () => {
  const keysOf = (found: Awaited<ReturnType<typeof run>>) =>
    found
      .all("tls:index/privateKey:PrivateKey")
      .map(({ name }) => name)
      .filter((name) => name.startsWith("etcd-tls-"));

  test(
    "restarts etcd twice, and leaves no key of the first roots",
    async () => {
      const [first, trusting, signing, last] = [
        await run({}),
        await run({ rootAuthorities: "1+2" }),
        await run({ rootAuthorities: "2+1" }),
        await run({ rootAuthorities: "2" }),
      ];
      expect(first.desired.certificates).not.toHaveProperty("roots");
      for (const ca of ["clientCa", "peerCa"] as const) {
        const both = first.desired.certificates[ca] + last.desired.certificates[ca];
        expect([trusting, signing].map((step) => step.desired.certificates[ca])).toEqual([
          both,
          both,
        ]);
      }
      for (const [before, after] of [
        [first, trusting],
        [signing, last],
      ] as const) {
        expect(after.desired.certificates.peer).toBe(before.desired.certificates.peer);
        expect(after.desired.parameters).toEqual(before.desired.parameters);
      }
      expect(last.desired.parameters.peerKey).toBe("/etcd/m1/peer-key-root-2");
      expect(keysOf(last).filter((name) => keysOf(first).includes(name))).toEqual([]);
      expect(keysOf(signing).sort()).toEqual([...keysOf(first), ...keysOf(last)].sort());
    },
    scaleDeadline(120_000),
  );

  // Step 7 of docs/runbooks/someone-has-left.md relies on this.
  test("a state that was copied during it has its final keys, and none of the next rotation's", async () => {
    const copied = keysOf(await run({ rootAuthorities: "2+1" }));
    const finished = keysOf(await run({ rootAuthorities: "2" }));
    const rotatedAgain = keysOf(await run({ rootAuthorities: "3" }));
    expect(finished.filter((name) => !copied.includes(name))).toEqual([]);
    expect(rotatedAgain.filter((name) => copied.includes(name))).toEqual([]);
    expect(rotatedAgain).toHaveLength(finished.length);
  });

  test("a skipped step is refused, also in a cluster of an earlier release", () => {
    const before = { size: 3, certificateAuthorities: "1" };
    const same = { etcdVersion: "3.6.14", volumeSizeGiB: 20, kmsKey: "", vpcCidr: "" };
    const after = { ...before, ...same, instanceType: "t3.small", bastionInstanceType: "" };
    const check = (rootAuthorities: string) =>
      checkClusterTransition(before, { ...after, rootAuthorities }).map(({ path }) => path);
    expect([check("1+2"), check("2+1")]).toEqual([[], ["rootAuthorities"]]);
  });
});

const delivered = (...names: string[]) => ({
  clientCertificates: Object.fromEntries(
    names.map((parameterName, at) => [`c${at}`, { parameterName }]),
  ),
});

test.each<[ClusterOptions, string]>([
  [{ rootAuthorities: "1+3" }, "rootAuthorities"],
  [{ rootAuthorities: "1+2", certificateAuthorities: "2+1" }, "rootAuthorities"],
  [{ revokedClientKeys: { shop: 0.5 } }, 'revokedClientKeys["shop"]'],
  [delivered("shop"), 'clientCertificates["c0"].parameterName'],
  [delivered("/AWS/shop"), 'clientCertificates["c0"].parameterName'],
  [delivered("/etcd/m1/shop"), 'clientCertificates["c0"].parameterName'],
  [delivered("/etcd/bastion/shop"), 'clientCertificates["c0"].parameterName'],
  [delivered("/shop", "/shop"), 'clientCertificates["c1"].parameterName'],
])("%j is refused", (args, path) => {
  const problems = validateCertificateSettings(resolveClusterOptions("etcd", args));
  expect(problems.map((problem) => problem.path)).toEqual([path]);
});

test("the README's cluster takes the runbook's parameter", () => {
  const options = resolveClusterOptions("shop", delivered("/shop/etcd-connection"));
  expect(validateCertificateSettings(options)).toEqual([]);
});
