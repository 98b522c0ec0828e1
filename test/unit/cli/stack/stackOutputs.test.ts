/** Tests finding a cluster in a stack's state. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { unknownValueMarker } from "../../../../components/contract/stored/runRecords.ts";
import {
  selectClusterOutputs,
  getClusterName,
  findClientTls,
} from "../../../../scripts/cli/stack/outputs.ts";
import {
  clusterResources,
  buildStateWithOutputs,
  hostKey,
  outputs,
} from "../../../support/operatorStack.ts";
import { readPast } from "../../../fixtures/stateFixture.ts";

const stateOf = (...resources: { urn: string; type: string }[]) => ({ deployment: { resources } });

const [one, two] = [clusterResources("etcd", "dev", 42), clusterResources("dev", "shop", 43)];

test("a program need not export anything", () => {
  const stack = selectClusterOutputs(stateOf(...one), undefined);
  assert.deepEqual(
    stack.members.map(({ name, volumeId }) => [name, volumeId]),
    [
      ["m1", "vol-01"],
      ["m2", "vol-00"],
    ],
  );
  assert.equal(stack.bastionHost, "203.0.113.7");
  assert.equal(stack.bastionHostKey, hostKey("bastion"));
  assert.equal(stack.sshPrivateKey, outputs.sshPrivateKey);
});

test("an empty state has no cluster", () => {
  assert.throws(() => selectClusterOutputs({ deployment: {} }, undefined), /has no cluster yet/);
  assert.throws(
    () => selectClusterOutputs({ deployment: {} }, "dev"),
    /^Error: --cluster dev: the stack has no cluster\nIf the cluster was destroyed .* --from /,
  );
});

test("of two clusters, one is chosen by its name, or else by its component's, and has only its own resources", () => {
  const both = stateOf(...one, ...two);
  const seen = (name: string) => {
    const { bastionHost, members } = selectClusterOutputs(both, name);
    return [bastionHost, ...members.map(({ groupName, address }) => `${groupName} ${address}`)];
  };
  assert.deepEqual(seen("shop"), ["203.0.113.8", "shop-m1 10.43.0.11", "shop-m2 10.43.0.10"]);
  assert.deepEqual(seen("dev"), ["203.0.113.7", "dev-m1 10.42.0.11", "dev-m2 10.42.0.10"]);
  assert.deepEqual(seen("etcd"), seen("dev"));
  assert.throws(
    () => selectClusterOutputs(both, undefined),
    /several clusters \(dev, shop\): choose one with --cluster/,
  );
  assert.throws(
    () => selectClusterOutputs(both, "other"),
    /--cluster other: the stack has dev, shop/,
  );
});

test("of two clusters, the one that the stack exports is the default", () => {
  const members = outputs.members.map((each) => ({ ...each, groupName: `shop-${each.name}` }));
  const { resources } = buildStateWithOutputs({ ...outputs, members }).deployment;
  assert.equal(
    getClusterName(selectClusterOutputs(stateOf(...resources, ...one, ...two), undefined)),
    "shop",
  );
});

test("the user's own resources are not taken for the cluster's, whatever their names", () => {
  const type = "aws:ec2/eip:Eip";
  const addresses = ["company-bastion", "etcd-bastion"].map((name) => ({
    urn: `urn:pulumi:dev::x::${type}::${name}`,
    type,
    outputs: { publicIp: "198.51.100.1" },
  }));
  assert.equal(
    selectClusterOutputs(stateOf(...addresses, ...one), undefined).bastionHost,
    "203.0.113.7",
  );
});

test("clients' certificates come with their authority's, also after a rotation", () => {
  const inside = (type: string, name: string, values: object) => ({
    urn: `urn:pulumi:dev::x::${type}::etcd-tls${name}`,
    type,
    parent:
      name === "" ? one[0]?.urn : "urn:pulumi:dev::x::etcd-cluster:index:TlsAuthority::etcd-tls",
    outputs: values,
  });
  const issued = (name: string) => [
    inside("tls:index/privateKey:PrivateKey", name, {
      privateKeyPemPkcs8: { plaintext: JSON.stringify(`key${name}`) },
    }),
    inside("tls:index/locallySignedCert:LocallySignedCert", name, {
      certPem: `leaf${name} `,
      caCertPem: "ca",
    }),
  ];
  const authority = inside("etcd-cluster:index:TlsAuthority", "", { caBundlePem: "bundle" });
  const all = ["-operator@2", "-consumer-a-operator@2", "-m1-agent@2"].flatMap(issued);
  const stack = selectClusterOutputs(stateOf(...one, authority, ...all), undefined);
  assert.deepEqual(findClientTls(stack), {
    ca: "bundle",
    certificate: "leaf-operator@2 ca",
    key: "key-operator@2",
  });
  assert.equal(findClientTls(stack, "a-operator")?.key, "key-consumer-a-operator@2");
  assert.deepEqual(Object.keys(stack.userCertificates ?? {}), ["a-operator"]);
  assert.equal(findClientTls(stack, "constructor"), undefined);

  // A failed `up` leaves the revoked key in the state, after the new one.
  const later = ["-operator@2~root2~key2", "-operator@2~root2", "-consumer-a@2"].flatMap(issued);
  const request = inside("tls:index/certRequest:CertRequest", "-consumer-a@2", {
    subject: { commonName: "a@2" },
  });
  const revoked = selectClusterOutputs(stateOf(...one, authority, ...later, request), undefined);
  assert.equal(findClientTls(revoked)?.key, "key-operator@2~root2~key2");
  assert.deepEqual(Object.keys(revoked.userCertificates ?? {}), ["a@2"]);
});

test("outputs that a targeted run left unknown come from the resources", () => {
  const { resources } = readPast("61e7819.json").state.deployment;
  const members = [{ name: "m1", zone: "eu-central-1a", volumeId: unknownValueMarker }];
  const targeted = resources
    .filter(({ urn }) => !urn.endsWith(":Volume::etcd-m1"))
    .map((each) =>
      /:(EtcdCluster|TlsAuthority)$/.test(each.type)
        ? { ...each, outputs: { members, caBundlePem: unknownValueMarker } }
        : each,
    );
  assert.deepEqual(
    selectClusterOutputs(stateOf(...targeted), undefined),
    selectClusterOutputs(stateOf(...resources), undefined),
  );
});

test("an unknown export is no host or bucket, and does not hide the default cluster", () => {
  const members = outputs.members.map((each) => ({ ...each, groupName: `shop-${each.name}` }));
  const select = (key: string, ...clusters: typeof one) => {
    const { resources } = buildStateWithOutputs({
      ...outputs,
      members,
      [key]: unknownValueMarker,
    }).deployment;
    return selectClusterOutputs(stateOf(...resources, ...clusters), undefined);
  };
  assert.equal(select("backupBucket").backupBucket, undefined);
  assert.throws(() => select("bastionHost"), /\(missing: bastionHost\)/);
  assert.equal(select("bastionHost", ...one, ...two).bastionHost, "203.0.113.8");
});

test("a member stays when a refresh has dropped its interface and its group", () => {
  const { members } = selectClusterOutputs(stateOf(...one), undefined);
  const type = "etcd-cluster:index:Transition";
  const urn = `urn:pulumi:dev::etcd-cluster::${type}::etcd-transition`;
  const record = { urn, type, parent: one[0]?.urn, outputs: { members } };
  const left = one.filter((each) => !/:(NetworkInterface|Group)::etcd-m2$/.test(each.urn));
  assert.equal(left.length, one.length - 2);
  assert.deepEqual(selectClusterOutputs(stateOf(...left, record), undefined).members, members);
});
