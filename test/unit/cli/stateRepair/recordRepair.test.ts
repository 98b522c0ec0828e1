/** Tests how `state repair` rebuilds records, by damaging the recorded states of all releases. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import {
  clientLedgerSchema,
  unknownValueMarker,
} from "../../../../components/contract/stored/runRecords.ts";
import { listRevokedCertificates } from "../../../../components/plan/changes/revocation.ts";
import type { PulumiStateResource } from "../../../../scripts/cli/stack/deployment.ts";
import { getResourceName, signatureKey } from "../../../../scripts/cli/stack/stateOutputs.ts";
import { planRecordRepairs, replaceRecords } from "../../../../scripts/cli/stateRepair/records.ts";
import { pastFolder, readPast } from "../../../fixtures/stateFixture.ts";

type Fields = Record<string, unknown>;

const now = Date.parse("2026-12-30");
const garbled = Object.fromEntries(Object.entries(unknownValueMarker));
const kinds = ["Transition", "Begun", "Places", "Network", "Issued"];
const secret = { [signatureKey]: "1b47061264138c4ac30d75fd1eb44270" };

const omit = (fields: Fields | undefined, ...keys: string[]): Fields =>
  Object.fromEntries(Object.entries(fields ?? {}).filter(([key]) => !keys.includes(key)));

class RecordedState {
  resources: PulumiStateResource[];

  constructor(file = "61e7819.json") {
    this.resources = [...readPast(file).state.deployment.resources];
  }

  find(kind: string, name = ""): PulumiStateResource & { outputs: Fields } {
    const found = this.resources.find(
      ({ type, urn }) => type.endsWith(`:${kind}`) && urn.endsWith(name),
    );
    assert.ok(found, `${kind} ${name}`);
    return Object.assign(found, { outputs: found.outputs ?? {} });
  }

  remove(pattern: RegExp): void {
    this.resources = this.resources.filter(({ urn }) => !pattern.test(urn));
  }

  editDesiredState(member: string, edit: (config: MemberConfig) => void): void {
    const { outputs } = this.find("BucketObjectv2", `${member}-config`);
    const config = JSON.parse(String(outputs["content"])) as MemberConfig;
    edit(config);
    outputs["content"] = JSON.stringify(config);
  }

  /** Returns the rebuilt records by kind, and checks that a second repair finds nothing. */
  repair(...garbledKinds: string[]): Record<string, Fields | undefined> {
    for (const kind of garbledKinds) this.find(kind).outputs = garbled;
    const state = { deployment: { resources: this.resources } };
    const repairs = planRecordRepairs(state, now);
    const repaired = replaceRecords(state, repairs);
    assert.deepEqual(planRecordRepairs(repaired, now), []);
    this.resources = repaired.deployment.resources ?? [];
    return Object.fromEntries(
      repairs.map(({ record }) => [record.type.replace(/.*:/, ""), record.outputs]),
    );
  }
}

const original = new RecordedState();
const ledger = clientLedgerSchema.parse(original.find("Issued").outputs);
const rebuiltLedger = {
  ...ledger,
  certificates: ledger.certificates.map((each) => ({
    ...each,
    endsAt: each.endsAt.replace(/\.\d+/, ".000"),
  })),
  version: 1,
};

for (const file of readdirSync(pastFolder)) {
  test(`${file}: sound records are left alone, and garbled ones get their values back`, () => {
    const [before, state] = [new RecordedState(file), new RecordedState(file)];
    assert.deepEqual(state.repair(), {});
    const present = ["Transition", "Places", "Network"].filter((kind) =>
      state.resources.some(({ type }) => type.endsWith(`:${kind}`)),
    );
    const rebuilt = state.repair(...present);
    for (const kind of present) {
      // The resources do not show exactly what the last completed run had.
      const ofLastRun = ["run", "settings", "secretSettings", "inputs", "resourceIds", "removed"];
      const expected = omit(before.find(kind).outputs, ...ofLastRun, "anyProcessor");
      assert.deepEqual(rebuilt[kind], {
        ...omit(rebuilt[kind], "rebootsByDefault", "metricsFollowMonitoring", "sshKeyGeneration"),
        ...expected,
      });
    }
  });
}

test("a rebuilt record has every id that the run had recorded, and no other of those kinds", () => {
  const state = new RecordedState("ef98a78.json");
  const recorded = state.find("Transition").outputs["resourceIds"] as Fields;
  const bucket = state.find("Bucket");
  state.resources.push(
    { ...bucket, id: "replaced", delete: true },
    { ...bucket, id: "copy", urn: `${bucket.urn}-copy-eu-west-1` },
  );
  const rebuilt = state.repair("Transition")["Transition"]?.["resourceIds"] as Fields | undefined;
  const unguarded = Object.keys({ ...rebuilt }).filter(
    (label) => label.includes("SignedCert ") && !(label in recorded),
  );
  assert.deepEqual(omit(rebuilt, ...unguarded), recorded);
});

test("a rebuilt record says whether a volume lacks its protection", () => {
  const state = new RecordedState();
  for (const member of ["m1", "m2", "m3"]) state.find("Volume", member)["retainOnDelete"] = true;
  assert.equal(state.repair("Transition")["Transition"]?.["isUnprotected"], undefined);
  delete state.find("Volume", "m3")["retainOnDelete"];
  assert.equal(state.repair("Transition")["Transition"]?.["isUnprotected"], true);
});

test("all records are rebuilt at once, whether garbled, foreign or emptied", () => {
  const transition = original.find("Transition").outputs;
  for (const outputs of [garbled, { ...secret, value: unknownValueMarker }, { tags: {} }, {}]) {
    const state = new RecordedState();
    for (const kind of kinds) state.find(kind).outputs = outputs;
    const rebuilt = state.repair();
    rebuilt["Transition"] = omit(rebuilt["Transition"], "resourceIds", "isUnprotected");
    assert.deepEqual(rebuilt, {
      Transition: { ...omit(transition, "run", "settings"), isRebuilt: true, version: 1 },
      Begun: {
        ...original.find("Begun").outputs,
        run: 2,
        attempt: 2,
        keys: [{ certificateAuthorities: "1", rootAuthorities: "1", sshKeyGeneration: 1 }],
        version: 1,
      },
      Places: { ...original.find("Places").outputs, version: 1 },
      Network: { ...original.find("Network").outputs, version: 1 },
      Issued: rebuiltLedger,
    });
  }
});

test("a secret record, and one of a newer release, are left alone", () => {
  const state = new RecordedState();
  state.find("Places").outputs = { ...secret, value: state.find("Places").outputs };
  state.find("Issued").outputs = state.find("Begun").outputs = { version: 2 };
  assert.deepEqual(state.repair(), {});
});

test("deleted records come back under their URNs", () => {
  const state = new RecordedState();
  state.remove(/:(Issued|Begun)/);
  const { Begun, Issued } = state.repair();
  assert.deepEqual([Begun?.["run"], Begun?.["completedRun"], Issued], [3, 2, rebuiltLedger]);
  for (const kind of ["Begun", "Issued"])
    assert.equal(state.find(kind).urn, original.find(kind).urn);
});

test("an empty Transition is lost only if a run has completed", () => {
  const state = new RecordedState();
  state.find("Transition").outputs = {};
  assert.deepEqual(state.repair(), {});
  state.find("Begun").outputs["completedRun"] = 1;
  assert.deepEqual(Object.keys(state.repair()), ["Transition"]);
});

test("a first run that wrote no desired state leaves a new cluster", () => {
  const state = new RecordedState();
  state.remove(/-config$/);
  assert.deepEqual(state.repair("Transition"), { Transition: {} });
});

test("a readable ledger gets back a certificate that members reject", () => {
  const state = new RecordedState();
  state.find("Issued").outputs = { certificates: rebuiltLedger.certificates.slice(1) };
  assert.deepEqual(state.repair(), { Issued: rebuiltLedger });
});

test("a removed client stays revoked, even if only a replaced desired state lists it", () => {
  const state = new RecordedState();
  state.remove(/operator~key2/);
  state.resources.push({ ...original.find("BucketObjectv2", "m1-config"), delete: true });
  for (const member of ["m1", "m2", "m3"]) {
    state.editDesiredState(
      member,
      ({ certificates }) => (certificates.revoked = [certificates.peerCa]),
    );
  }
  const rebuilt = clientLedgerSchema.parse(state.repair("Issued", "Transition")["Issued"]);
  assert.deepEqual(rebuilt.revokedKeys, { operator: 1 });
  assert.deepEqual(listRevokedCertificates(rebuilt, rebuilt.revokedKeys), [
    ledger.certificates[0]?.pem,
  ]);
});

test("the highest count of revoked keys wins, wherever it is", () => {
  const state = new RecordedState();
  state.find("LocallySignedCert", "operator~key2").urn += "0";
  state.find("Transition").outputs["settings"] = {
    "revokedClientKeys.operator": "3",
    'revokedClientKeys["a.b"]': "2",
  };
  state.editDesiredState("m2", ({ access }) =>
    access.users.push({ name: "web", permissions: [], revokedKeys: 4 }),
  );
  state.find("Issued").outputs = { certificates: unknownValueMarker, revokedKeys: { old: 5 } };
  assert.deepEqual(state.repair()["Issued"]?.["revokedKeys"], {
    operator: 19,
    "a.b": 2,
    web: 4,
    old: 5,
  });
});

test("an unreadable desired state stops the repair, and is not quoted", () => {
  const state = new RecordedState();
  state.find("BucketObjectv2", "m2-config").outputs["content"] = "hidden";
  assert.throws(
    () => state.repair("Issued"),
    /^Error: the content of \S+m2-config is unreadable, so no record can be rebuilt: import an earlier state with `pulumi stack import`$/,
  );
});

test("where members differ, the latest keys and the largest volume count", () => {
  const state = new RecordedState();
  state.editDesiredState("m2", ({ certificates }) =>
    Object.assign(certificates, { authorities: "2", roots: "1+2" }),
  );
  state.editDesiredState("m3", ({ certificates }) => (certificates.authorities = "2+1"));
  state.find("PrivateKey", "m2-ssh-host").urn += "-3";
  state.find("Volume", "m2").outputs["size"] = 20;
  const { Transition } = state.repair("Transition");
  assert.deepEqual(Transition, {
    ...Transition,
    certificateAuthorities: "2",
    rootAuthorities: "1+2",
    sshKeyGeneration: 3,
    volumeSizeGiB: 20,
  });
});

test("an existing network, a lost volume and a secret key of the user's are recovered", () => {
  const state = new RecordedState();
  const plaintext = JSON.stringify(state.find("Key").outputs["arn"]);
  state.remove(/:Network\$|:ClusterKey|:Volume::etcd-m2/);
  state.find("Volume").inputs = { kmsKeyId: { ...secret, plaintext } };
  assert.deepEqual(state.repair("Places", "Network"), {
    Places: {
      ...original.find("Places").outputs,
      vpcCidr: "",
      kmsKey: { ...secret, plaintext },
      version: 1,
    },
    Network: {
      ...omit(original.find("Network").outputs, "blocks"),
      publicSubnetIds: { "eu-central-1a": original.find("Subnet", "public-a").id },
      version: 1,
    },
  });
});

test("standalone parts get their records back without a cluster", () => {
  const [clusterName, region] = ["etcd-dev", "eu-central-1"];
  for (const [kind, expected] of Object.entries({
    TlsAuthority: { fixed: { clusterName } },
    LoadBalancer: { fixed: { clusterName } },
    BackupBucket: {
      fixed: { clusterName, region, kmsKeyArn: original.find("Key").outputs["arn"] },
    },
    Network: {
      fixed: { region, vpcCidr: "10.42.0.0/16", "existingNetwork.vpcId": "" },
      network: original.find("Network").outputs,
      first: "eu-central-1a",
    },
  })) {
    const state = new RecordedState();
    state.remove(new RegExp(`^(?!.*index:${kind})`));
    const part = state.find(`index:${kind}`);
    state.resources.push({
      urn: `${getResourceName(part)}-built`,
      type: "etcd-cluster:index:Built",
      parent: part.urn,
    });
    const { Built, ...others } = state.repair("Built");
    assert.deepEqual([omit(Built, "resourceIds"), others], [{ ...expected, version: 1 }, {}]);
    const key = original.find("PrivateKey", "-client-ca");
    assert.equal(
      (Built?.["resourceIds"] as Fields | undefined)?.[`PrivateKey ${getResourceName(key)}`],
      kind === "TlsAuthority" ? key.id : undefined,
    );
  }
});

test("an authority without members keeps its counts, and says which certificates are gone", () => {
  const state = new RecordedState();
  state.remove(/^(?!.*index:TlsAuthority)/);
  state.find("Issued").outputs = garbled;
  const [repair] = planRecordRepairs({ deployment: { resources: state.resources } }, now);
  assert.deepEqual(repair?.record.outputs, {
    ...rebuiltLedger,
    certificates: rebuiltLedger.certificates.slice(1),
  });
  assert.equal(
    repair.notes[0],
    "revokedClientKeys stays at 1 for operator, but the state has none of its revoked certificates: any that has not expired is accepted",
  );
});

test("a standalone node group gets back its network, and its authority the first root", () => {
  const state = new RecordedState();
  const [group, network, authority, bucket] = [
    state.find("EtcdCluster"),
    state.find("Network"),
    state.find("TlsAuthority"),
    state.find("BackupBucket"),
  ];
  for (const part of [network, authority, bucket]) delete part["parent"];
  group.type = "etcd-cluster:index:EtcdNodeGroup";
  group.inputs = { authority: authority.urn, bucket: bucket.urn };
  state.resources.push({
    urn: "etcd-first-root",
    type: "pulumi:index:Stash",
    parent: group.urn,
    outputs: { output: "dropped root" },
  });
  assert.deepEqual(state.repair("Places", "Issued"), {
    Places: { ...original.find("Places").outputs, network: network.outputs, version: 1 },
    Issued: { ...rebuiltLedger, firstRoot: "dropped root" },
  });
});

test("a damaged Begun keeps the removed operators", () => {
  const state = new RecordedState();
  const operatorGrants = { "admin key": { given: 1, withdrawn: 1 } };
  state.find("Begun").outputs = { run: unknownValueMarker, operatorGrants };
  assert.deepEqual(state.repair()["Begun"]?.["operatorGrants"], operatorGrants);
});

test("a CA that was taken back stays revoked", () => {
  const request = "req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj".split(" ");
  const pem = String(
    execFileSync("openssl", [...request, "/CN=etcd peer CA 2"], { stdio: "pipe" }),
  );
  const state = new RecordedState();
  state.editDesiredState("m1", ({ certificates }) => certificates.revoked.push(pem));
  assert.deepEqual(state.repair("Issued")["Issued"]?.["authorities"], [
    { ca: 2, pem, isTakenBack: true },
  ]);
});
