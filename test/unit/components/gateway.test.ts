/** Tests what clients of the JSON gateway get under access control. */

import * as pulumi from "@pulumi/pulumi";

import { deriveGatewayLogin } from "../../../components/contract/access/gatewayLogin.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import { RunStateStore } from "../../../components/engine/lastRun.ts";
import { EtcdCluster, type EtcdClusterArgs } from "../../../components/index.ts";
import { answers, outputs } from "../../support/awsMocks.ts";
import { minimalArgs } from "../../support/cluster.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { record, resolve } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

/** Runs a cluster whose user patroni also has a named certificate. */
async function run(args: Partial<EtcdClusterArgs>, ledger = {}) {
  const gateway = {
    size: 1,
    grpcGateway: true,
    clientCertificates: { patroni: {} },
    accessControl: { enabled: true, users: { patroni: [], reports: [] } },
  };
  const build = () => new EtcdCluster("etcd", { ...minimalArgs, ...gateway, ...args });
  const found = await record(build, outputs, answers, { "etcd-cluster:index:Issued": ledger });
  const { inputs } = found.find("aws:s3/bucketObjectv2:BucketObjectv2", "etcd-m1-config");
  const { access, certificates } = JSON.parse(String(inputs["content"])) as MemberConfig;
  const keys = (access.passwordKeys ?? []).map((name) => {
    const parameter = found
      .all("aws:ssm/parameter:Parameter")
      .find((each) => each.inputs["name"] === name && each.inputs["type"] === "SecureString");
    return String(parameter?.inputs["value"]);
  });
  const readConnection = async (user: string) => {
    const connection = found.result.gatewayConnections[user];
    if (connection === undefined) throw new Error(`${user} has no gateway connection`);
    const { secret, value } = await resolve(connection);
    expect(secret).toBe(true);
    const { username, password, key, certificate } = value;
    expect(JSON.stringify(found.resources)).not.toContain(password);
    return { login: { username, password }, key, certificate };
  };
  return {
    found,
    revoked: certificates.revoked,
    patroni: await readConnection("patroni"),
    reports: await readConnection("reports"),
    /** The logins that an agent derives. */
    accepted: keys.flatMap((key) =>
      access.users.map(({ name, revokedKeys }) => deriveGatewayLogin(key, name, revokedKeys)),
    ),
  };
}

test("the formula for logins is fixed, and ignores a final newline", () => {
  // printf patroni~0 | openssl dgst -sha256 -hmac key
  expect(deriveGatewayLogin("key\n", "patroni")).toEqual({
    username: "patroni~03dbc84b",
    password: "b679c5fe75b4767e28e22dc62bda30aa6ff47ccd8d1334166fcdf6ac",
  });
});

test(
  "a rotation replaces the logins, and both work in between",
  async () => {
    const [first, trusting, signing, last] = [
      await run({}),
      await run({ rootAuthorities: "1+2" }),
      await run({ rootAuthorities: "2+1" }),
      await run({ rootAuthorities: "2" }),
    ];
    for (const { accepted, patroni, reports } of [first, last]) {
      expect(accepted).toEqual([patroni.login, reports.login]);
    }
    expect(last.patroni.login.password).not.toBe(first.patroni.login.password);
    expect(trusting.accepted).toEqual([...first.accepted, ...last.accepted]);
    expect(signing.accepted).toEqual([...last.accepted, ...first.accepted]);
    expect([trusting.patroni, signing.patroni]).toEqual([first.patroni, last.patroni]);
  },
  scaleDeadline(120_000),
);

test(
  "revoking a user takes its login, and its certificates with and without a name",
  async () => {
    const save = jest.spyOn(RunStateStore.prototype, "saveForNextRun");
    const before = await run({});
    const request = before.found.find(
      "tls:index/certRequest:CertRequest",
      "etcd-tls-gateway-patroni",
    );
    expect(request.inputs["subject"]).toEqual({ commonName: "", organization: "etcd" });
    const saved = await resolve(pulumi.output([...save.mock.calls].map(([state]) => state)));
    const ledger = saved.value.find((state) => "certificates" in state);
    const after = await run({ revokedClientKeys: { patroni: 1 } }, ledger);
    const sign = outputs["tls:index/locallySignedCert:LocallySignedCert"];
    expect([...after.revoked].sort()).toEqual(
      ["consumer", "gateway"].map((kind) => sign?.(`etcd-tls-${kind}-patroni`, {})["certPem"]),
    );
    expect(after.patroni.key).not.toBe(before.patroni.key);
    expect(after.patroni.login.password).not.toBe(before.patroni.login.password);
    expect(after.accepted).toEqual([after.patroni.login, before.reports.login]);
    expect(after.reports).toEqual(before.reports);
  },
  scaleDeadline(120_000),
);

test(
  "a user's gateway connection is stored beside its parameter, which keeps the named certificate",
  async () => {
    const build = () => {
      const cluster = new EtcdCluster("etcd", {
        ...minimalArgs,
        size: 1,
        grpcGateway: true,
        clientCertificates: {
          patroni: { parameterName: "/pg/patroni" },
          stranger: { parameterName: "/pg/stranger" },
        },
        accessControl: { enabled: true, users: { patroni: [], reports: [], shop: [] } },
      });
      const reports = cluster.issueClientCertificate("reports", { parameterName: "/pg/reports" });
      return { cluster, reports };
    };
    const found = await record(build, outputs, answers);
    const { cluster, reports } = found.result;
    const stored = found
      .all("aws:ssm/parameter:Parameter")
      .filter(({ inputs }) => String(inputs["name"]).startsWith("/pg/"))
      .map(({ inputs, secretInputs }): [string, unknown] => {
        expect([inputs["type"], secretInputs]).toEqual(["SecureString", ["value"]]);
        return [String(inputs["name"]), JSON.parse(String(inputs["value"]))];
      });
    const expected = pulumi.output({
      "/pg/patroni": cluster.clientConnections["patroni"],
      "/pg/patroni.gateway": cluster.gatewayConnections["patroni"],
      "/pg/reports": reports.connection,
      "/pg/reports.gateway": cluster.gatewayConnections["reports"],
      "/pg/stranger": cluster.clientConnections["stranger"],
    });
    expect(Object.fromEntries(stored)).toEqual((await resolve(expected)).value);
  },
  scaleDeadline(120_000),
);

test(
  "a parameter that holds a gateway connection is refused to another client",
  async () => {
    const build = () => {
      const cluster = new EtcdCluster("etcd", {
        ...minimalArgs,
        size: 1,
        grpcGateway: true,
        clientCertificates: { patroni: { parameterName: "/pg/etcd" } },
        accessControl: { users: { patroni: [] } },
      });
      expect(() =>
        cluster.issueClientCertificate("shop", { parameterName: "/pg/etcd.gateway" }),
      ).toThrow("/pg/etcd.gateway would hold the connections of both patroni and shop");
    };
    await record(build, outputs, answers);
  },
  scaleDeadline(120_000),
);
