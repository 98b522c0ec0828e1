/** Tests the resources and settings of examples/patroni. */

import {
  databaseProblems,
  databaseSql,
  machineFiles,
  machinePolicy,
  patroniConfig,
  patroniPermissions,
  userData,
} from "../../../examples/patroni/plan.ts";
import { machineFile } from "../../../examples/patroni/postgresMachine.ts";

const settings = {
  scope: "patroni",
  machine: "pg2",
  address: "10.42.24.9",
  addresses: ["10.42.8.12", "10.42.24.9", "10.42.40.7"],
  endpoints: ["https://10.42.8.5:2379", "https://10.42.24.5:2379", "https://10.42.40.5:2379"],
  database: "app",
  user: "app",
  volumeSizeGiB: 20,
  passwords: { postgres: "p".repeat(43), replicator: "r".repeat(43), rewind: "w".repeat(43) },
};

/** What a text of Patroni's is, without knowing its form. */
const config = JSON.parse(patroniConfig(settings)) as {
  bootstrap: { dcs: Record<string, unknown> };
  etcd3: { hosts: string[]; protocol: string };
  postgresql: { pg_hba: string[]; authentication: Record<string, Record<string, string>> };
  restapi: Record<string, string>;
};

describe("what keeps committed rows", () => {
  test("a quorum confirms every commit; without etcd, a primary that reaches all others is not demoted", () => {
    expect(config.bootstrap.dcs).toMatchObject({
      synchronous_mode: "quorum",
      synchronous_mode_strict: true,
      failsafe_mode: true,
    });
  });

  test("the key lives longer than two attempts and a pause, as Patroni asks for", () => {
    const dcs = config.bootstrap.dcs as Record<"ttl" | "loop_wait" | "retry_timeout", number>;
    expect(dcs.ttl).toBeGreaterThanOrEqual(dcs.loop_wait + 2 * dcs.retry_timeout);
  });
});

describe("connections", () => {
  test("Patroni logs in to etcd, and its permission ends where a longer name would begin", () => {
    const etcdLogin = { username: "patroni", password: "e".repeat(43) };
    expect(JSON.parse(patroniConfig({ ...settings, etcdLogin }))).toMatchObject({
      namespace: "/patroni/",
      scope: "patroni",
      etcd3: etcdLogin,
    });
    expect(patroniPermissions("patroni")).toEqual([
      { prefix: "/patroni/patroni/", access: "readwrite" },
    ]);
  });

  test("TCP connections need TLS and a password", () => {
    for (const rule of config.postgresql.pg_hba) {
      expect(rule).toMatch(/^local all postgres peer$|^hostssl .* scram-sha-256$/);
    }
    for (const user of Object.values(config.postgresql.authentication)) {
      expect(user["sslmode"]).toBe("verify-full");
    }
  });

  test("all members of etcd are used, by TLS; changes by REST need a certificate", () => {
    expect(config.etcd3).toMatchObject({
      hosts: ["10.42.8.5:2379", "10.42.24.5:2379", "10.42.40.5:2379"],
      protocol: "https",
    });
    expect(config.restapi["verify_client"]).toBe("optional");
    expect(config.restapi["cafile"]).toBe(machineFiles["ca.crt"].file);
  });
});

describe("AWS's limits", () => {
  const boot = { scope: "patroni", machine: "pg2", region: "eu-central-1", volumeId: "vol-0123" };

  test("files with CRLF give the same user data", () => {
    const withCrlf = (name: string): string => machineFile(name).replaceAll("\n", "\r\n");
    expect(userData(boot, withCrlf)).toBe(userData(boot, machineFile));
  });

  test("user data is within the limit, and has no secret", () => {
    const text = userData(boot, machineFile);
    expect(Buffer.byteLength(text)).toBeLessThan(16 * 1024);
    expect(text.startsWith("#cloud-config\n{")).toBe(true);
    for (const password of Object.values(settings.passwords)) expect(text).not.toContain(password);
  });

  test("every parameter fits into the standard tier, and one request gets them all", () => {
    const widest = {
      ...settings,
      scope: "p".repeat(24),
      database: "d".repeat(31),
      user: "d".repeat(31),
    };
    expect(Buffer.byteLength(patroniConfig(widest))).toBeLessThan(4096);
    expect(Object.keys(machineFiles).length).toBeLessThanOrEqual(10);
  });

  test("a machine reads only its own parameters, and uses the key only through the parameter store", () => {
    const policy = machinePolicy({
      partition: "aws",
      region: "eu-central-1",
      accountId: "123456789012",
      keyArn: "arn:key",
      scope: "patroni",
      machine: "pg2",
    });
    expect((JSON.parse(policy) as { Statement: unknown }).Statement).toEqual([
      {
        Sid: "ReadOwnSecrets",
        Effect: "Allow",
        Action: "ssm:GetParameters",
        Resource: "arn:aws:ssm:eu-central-1:123456789012:parameter/patroni/pg2/*",
      },
      {
        Sid: "DecryptThem",
        Effect: "Allow",
        Action: "kms:Decrypt",
        Resource: "arn:key",
        Condition: { StringEquals: { "kms:ViaService": "ssm.eu-central-1.amazonaws.com" } },
      },
    ]);
  });

  test("in China the parameter store calls KMS under the same name as elsewhere", () => {
    const where = {
      accountId: "123456789012",
      keyArn: "arn:key",
      scope: "patroni",
      machine: "pg2",
    };
    expect(machinePolicy({ ...where, partition: "aws-cn", region: "cn-north-1" })).toContain(
      '"kms:ViaService":"ssm.cn-north-1.amazonaws.com"',
    );
  });
});

test("a database's name that PostgreSQL or Patroni use themselves is refused", () => {
  for (const good of ["app", "shop_2", "d".repeat(31)]) expect(databaseProblems(good)).toEqual([]);
  const bad = ["postgres", "replicator", "rewind", "template1", "public", "pg_shop", "Shop", "1"];
  for (const name of [...bad, "all", "replication", "", "d".repeat(32), 'a"; DROP']) {
    expect(databaseProblems(name)).toEqual([expect.stringContaining(JSON.stringify(name))]);
  }
});

test("a password does not reach PostgreSQL's log, even if its statement fails", () => {
  const lines = databaseSql("app", "app", "secret").split("\n");
  const at = (text: string) => lines.findIndex((line) => line.includes(text));
  expect(at("log_min_error_statement = panic")).toBe(0);
  expect(at("secret")).toBeGreaterThan(at("log_statement = none"));
});
