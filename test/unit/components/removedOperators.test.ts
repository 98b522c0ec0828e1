/** Tests that an older copy of the program cannot give a removed person their access back. */

import * as pulumi from "@pulumi/pulumi";

import { begunRunSchema } from "../../../components/contract/stored/runRecords.ts";
import { RunStateStore } from "../../../components/engine/lastRun.ts";
import { EtcdCluster, type EtcdClusterArgs } from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { record, resolve } from "../../support/recordingMocks.ts";
import { captureUnhandledRejections } from "../../support/unhandled.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

const sshPublicKey =
  "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBP+ZDmltN87cBgVVOyFgyFqvq7ZdwxDDJeYB30tf1Rf";
const lea = { sshPublicKey, role: "admin" } as const;

async function runProgram(operators: EtcdClusterArgs["operators"], records = {}) {
  const build = () => new EtcdCluster("etcd", { ...minimalArgs, size: 1, operators });
  return record(build, outputs, answers, records);
}

/** Returns only the record that a run stores even if it fails. */
async function beginRun(operators: EtcdClusterArgs["operators"], records = {}) {
  const save = jest.spyOn(RunStateStore.prototype, "saveForNextRun");
  await runProgram(operators, records);
  const saved = await resolve(pulumi.output([...save.mock.calls].map(([value]) => value)));
  save.mockRestore();
  const begun = begunRunSchema.parse(saved.value.find((each) => "attempt" in Object(each)));
  return { "etcd-cluster:index:Begun": JSON.parse(JSON.stringify(begun)) as object };
}

let removed = {};
beforeAll(async () => {
  removed = await beginRun({}, await beginRun({ lea }));
});

test("a removed person is added again with a higher generation, which machines do not see", async () => {
  const found = await runProgram({ lea: { ...lea, generation: 2 } }, removed);
  const { inputs } = found.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-logins");
  expect(JSON.parse(String(inputs["content"]))).toHaveProperty("operators", { "op-lea": lea });
});

test("the program from before the removal is refused", async () => {
  const refusal = await captureUnhandledRejections(() => runProgram({ lea }, removed));
  expect(refusal).toContain("an earlier run took the role admin from this key");
});
