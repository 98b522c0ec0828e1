/** Tests that the component applies the rules about keys to what the last run has recorded. */

import * as pulumi from "@pulumi/pulumi";

import { RunStateStore } from "../../../components/engine/lastRun.ts";
import { EtcdCluster, TlsAuthority, type EtcdClusterArgs } from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { record, resolve } from "../../support/recordingMocks.ts";
import { captureUnhandledRejections } from "../../support/unhandled.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const issued = { client: "shop", key: 1, endsAt: "2099-01-01T00:00:00Z", pem: "old" };
const settings = { size: 1, sshKeyGeneration: 3, rootAuthorities: "2" };
const revokedClientKeys = { shop: 1 };
const remembered = {
  "etcd-cluster:index:Transition": { ...settings, certificateAuthorities: "1" },
  "etcd-cluster:index:Issued": { certificates: [issued], revokedKeys: revokedClientKeys },
};

test.each<[Partial<EtcdClusterArgs>, string]>([
  [{ sshKeyGeneration: 2 }, "sshKeyGeneration is 2: the cluster is at 3"],
  [{ rootAuthorities: "3+2" }, 'rootAuthorities is "3+2": the cluster is at 2'],
  [{ revokedClientKeys: {} }, "it was 1, and a revocation cannot be undone"],
])("%j is refused", async (change, message) => {
  const build = () =>
    new EtcdCluster("etcd", { ...minimalArgs, ...settings, revokedClientKeys, ...change });
  const refusal = await captureUnhandledRejections(() =>
    record(build, outputs, answers, remembered),
  );
  expect(refusal).toContain(message);
});

test("an update with an unknown key stops, because it would skip the checks", async () => {
  const member = { name: "m1", zone: "a", address: "b", volumeId: "c", groupName: "d" };
  const records = { "etcd-cluster:index:Places": { members: [member] } };
  const kmsKeyArn = pulumi.output(pulumi.unknown as string);
  const build = () => new EtcdCluster("etcd", { ...minimalArgs, size: 1, kmsKeyArn });
  const refusal = await captureUnhandledRejections(() => record(build, outputs, answers, records));
  expect(refusal).toContain("so this run cannot be checked, and stops");
});

test("an empty ledger is refused after a completed run", async () => {
  const type = "etcd-cluster:index:Transition";
  const records = { [type]: { ...remembered[type], version: 1 } };
  const build = () => new EtcdCluster("etcd", { ...minimalArgs, ...settings });
  const refusal = await captureUnhandledRejections(() => record(build, outputs, answers, records));
  expect(refusal).toMatch(/etcd-tls-issued .*an earlier run has stored it, but it is empty now/);
});

test("the ledger keeps earlier certificates and the revocations, and adds this run's", async () => {
  const save = jest.spyOn(RunStateStore.prototype, "saveForNextRun");
  const args = { revokedClientKeys, clientCertificates: { shop: {} } };
  await record(() => new TlsAuthority("tls", args), outputs, answers, remembered);
  const saved = await resolve(pulumi.output([...save.mock.calls].map(([value]) => value)));
  save.mockRestore();
  expect(saved.value.find((each) => "certificates" in each)).toMatchObject({
    certificates: [issued, { client: "shop", key: 2 }],
    revokedKeys: revokedClientKeys,
  });
});
