/** Removes clients with the real engine and real certificates, and lists them with `clients`. */

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { after, beforeEach, test } from "node:test";

import type { Client } from "../../../scripts/cli/commands/clients.ts";
import { StandInStack, type RunOptions, type Settings } from "../../support/engine/standInStack.ts";
import { listJobTargets } from "../../support/renewals.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import { destroy, preview } from "./ownedStack.ts";

const permissions = [{ prefix: "/app/", access: "readwrite" as const }];
const base: Settings = {
  size: 1,
  deletionProtection: false,
  clientCertificates: { app: {}, "search.v2": {} },
  accessControl: { enabled: true, users: { app: permissions, "search.v2": permissions } },
  grpcGateway: true,
};
const removed: Settings = {
  clientCertificates: { app: {} },
  accessControl: { enabled: true, users: { app: permissions } },
};
const line = 'revokedClientKeys: { "search.v2": 1 },';

const stack = await StandInStack.create();
after(() => {
  stack.remove();
});
await stack.useRealTls();
const empty = stack.save();
let restore: (() => void) | undefined;
beforeEach(async () => {
  if (restore === undefined) await succeed({});
  (restore ??= stack.save())();
});

async function succeed(settings: Settings, options?: RunOptions) {
  const result = await stack.run({ ...base, ...settings }, options);
  assert.ok(!result.failed, result.said.slice(-4000));
  return result;
}

/** Asserts that the run is refused and changes nothing. Returns the line that it prints. */
async function refuse(settings: Settings, options?: RunOptions): Promise<string> {
  const { failed, said, operations } = await stack.run({ ...base, ...settings }, options);
  assert.deepEqual([failed, operations], [true, []], said.slice(-4000));
  const printed = /which cannot be undone:\n +(.*)\n/.exec(said.split("Diagnostics:").at(-1) ?? "");
  return printed?.[1] ?? assert.fail(said.slice(-4000));
}

/** Reads a printed line as the program would. */
const paste = (printed: string) => (0, eval)(`({ ${printed} })`) as Settings;

async function listKeys() {
  // The command calls no AWS API.
  const { exitCode, stdout, stderr } = await stack.runCli(
    "http://127.0.0.1:9",
    "clients",
    "--json",
  );
  assert.equal(exitCode, 0, stderr);
  const { isApplied, clients } = JSON.parse(stdout) as { isApplied: boolean; clients: Client[] };
  const keys = clients.find(({ name }) => name === "search.v2")?.keys ?? [];
  return {
    isApplied,
    states: keys.map((key) => `${key.number}${key.isForGateway ? " gateway" : ""} ${key.state}`),
    serials: keys.map(({ serialNumber }) => serialNumber).sort(),
  };
}

const listRejectedSerials = () =>
  stack.world.applied
    .get("m1")
    ?.certificates.revoked.map((pem) => new X509Certificate(pem).serialNumber)
    .sort();

test("the printed line revokes a removed client, and its name gets another key", async () => {
  const { serials } = await listKeys();
  const revoked = paste(await refuse(removed));
  assert.deepEqual(revoked, { revokedClientKeys: { "search.v2": 1 } });
  const stopped = await stack.run(
    { ...base, ...removed, ...revoked },
    { cancelAt: "etcd-m1-converge" },
  );
  assert.deepEqual([stopped.failed, (await listKeys()).isApplied], [true, false]);
  const { said } = await succeed({ ...removed, ...revoked });
  assert.match(
    said,
    /This run takes access away, so all clients have to reconnect\.\n +- client search.v2: drops readwrite \/app\/; revokes key 1; no certificate\n/,
  );
  assert.deepEqual(listRejectedSerials(), serials);
  const states = ["1 revoked", "1 gateway revoked"];
  assert.deepEqual(await listKeys(), { isApplied: true, states, serials });

  await succeed(revoked);
  assert.deepEqual(listRejectedSerials(), serials);
  assert.deepEqual((await listKeys()).states, ["2 current", "2 gateway current", ...states]);
  assert.equal(await refuse({ ...removed, ...revoked }), line.replace("1", "2"));
});

test(
  "a preview, a partial run and a client left in accessControl.users are refused",
  beforeRelease,
  async () => {
    assert.equal(await refuse(removed, preview), line);
    assert.equal(
      await refuse(removed, { args: ["--target", "**::etcd-tls-consumer-search.v2"] }),
      line,
    );
    assert.equal(await refuse(removed, { args: ["--exclude", "**::etcd-tls-issued"] }), line);
    assert.equal(await refuse({ clientCertificates: { app: {} } }), line);
    await succeed({ grpcGateway: false }, preview);
  },
);

test("a name moves to issueClientCertificate, but not into an apply", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, settings }) => {
    const cluster = new EtcdCluster("etcd", settings);
    const issue = () => cluster.issueClientCertificate("search.v2");
    if (process.env["LATE"]) cluster.clientCertificate.apply(issue);
    else issue();
    return cluster;
  };
  const moved = { clientCertificates: { app: {} } };
  assert.deepEqual((await succeed(moved, { program })).operations, []);
  assert.equal(await refuse(moved, { program, env: { LATE: "1" } }), line);
  assert.equal(await refuse(moved), line);
});

test("a certificate that comes too late for the record is refused", async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, settings }) => {
    const cluster = new EtcdCluster("etcd", settings);
    const issue = () => void cluster.issueClientCertificate("late");
    const { WHEN = "" } = process.env;
    if (WHEN.includes("early")) issue();
    if (WHEN.includes("apply")) cluster.clientCertificate.apply(issue);
    if (WHEN === "await")
      void new Promise((end) => cluster.clientCertificate.apply(end)).then(issue);
    return cluster;
  };
  for (const [WHEN, options] of [
    ["apply", preview],
    ["apply", {}],
    ["await", {}],
  ] as const) {
    const { failed, said, operations } = await stack.run(base, {
      ...options,
      program,
      env: { WHEN },
    });
    assert.deepEqual([failed, operations], [true, []], said.slice(-4000));
    assert.match(
      said,
      /The certificate of late is issued too late.*\n +Remedy: call issueClientCertificate\("late"\) right after/,
    );
  }
  await succeed({}, { program, env: { WHEN: "early, and again in an apply" } });
  assert.equal(await refuse({}), "revokedClientKeys: { late: 1 },");
});

test(
  "a certificate that an earlier release issued late keeps its key, and is recorded",
  beforeRelease,
  async () => {
    const { serials } = await listKeys();
    const state = await stack.exportState();
    const ledger = state.deployment.resources?.find(({ type }) => type.endsWith(":Issued"));
    Object.assign(ledger?.outputs ?? assert.fail(), { certificates: [], keyOwners: [] });
    await stack.importState(state);
    stack.world.resources.delete("config/pulumi/keys.json");
    const program: RunOptions["program"] = ({ EtcdCluster, settings }) => {
      const cluster = new EtcdCluster("etcd", settings);
      cluster.issueClientCertificate("search.v2");
      return cluster;
    };
    await succeed({ clientCertificates: { app: {} } }, { program, args: ["--refresh"] });
    await succeed({ ...removed, ...paste(await refuse(removed)) });
    assert.deepEqual(listRejectedSerials(), serials);
  },
);

test(
  "a client that an earlier release dropped stops every run but the job",
  beforeRelease,
  async () => {
    const readLedger = async () => {
      const state = await stack.exportState();
      const { outputs } =
        state.deployment.resources?.find(({ type }) => type.endsWith(":Issued")) ?? {};
      return { state, outputs: outputs ?? assert.fail() };
    };
    // An earlier release kept a removed client's certificates on record, and revoked none.
    const { certificates } = (await readLedger()).outputs;
    const before = await readLedger();
    before.outputs["certificates"] = [];
    await stack.importState(before.state);
    stack.world.resources.delete("config/pulumi/keys.json");
    await succeed(removed, { args: ["--refresh"] });
    const dropped = await readLedger();
    dropped.outputs["certificates"] = certificates;
    await stack.importState(dropped.state);

    await succeed(removed, {
      args: listJobTargets().flatMap((target) => ["--target", target]),
      env: { ETCD_CLUSTER_RENEW_ONLY: "1" },
    });
    assert.equal(await refuse(removed), line);
    const states = ["1 valid", "1 gateway valid"];
    assert.deepEqual((await listKeys()).states, states);
    await succeed({});
    assert.deepEqual((await listKeys()).states, ["1 current", "1 gateway current", ...states]);
    assert.deepEqual(listRejectedSerials(), []);
  },
);

test("a rotation revokes the older keys in the list when it ends", beforeRelease, async () => {
  const current = ["1 current", "1 gateway current"];
  for (const certificateAuthorities of ["1+2", "2+1"]) await succeed({ certificateAuthorities });
  assert.deepEqual((await listKeys()).states, [...current, "1 valid", "1 gateway valid"]);
  await succeed({ certificateAuthorities: "2" });
  assert.deepEqual((await listKeys()).states, [...current, "1 revoked", "1 gateway revoked"]);
  assert.equal(await refuse({ ...removed, certificateAuthorities: "2" }), line);
});

test("the stack's config gets a command in place of the line", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ EtcdCluster, settings }) =>
    new EtcdCluster("etcd", settings, {}, { fromStackConfig: true });
  const path = 'etcd-cluster:revokedClientKeys["search.v2"]';
  assert.equal(await refuse(removed, { program }), `pulumi config set --path '${path}' 1`);
  await stack.pulumi("config", "set", "--path", path, "1");
  const stored = await stack.pulumi("config", "get", "etcd-cluster:revokedClientKeys");
  await stack.pulumi("config", "rm", "etcd-cluster:revokedClientKeys");
  assert.deepEqual(JSON.parse(stored), { "search.v2": 1 });
});

test("a refused removal does not stop a destroy", beforeRelease, async () => {
  await refuse(removed);
  await succeed(removed, destroy);
});

test("a standalone authority refuses too", beforeRelease, async () => {
  const program: RunOptions["program"] = ({ TlsAuthority, settings }) => {
    const { clientCertificates, revokedClientKeys } = settings;
    return new TlsAuthority("etcd", { clientCertificates, revokedClientKeys });
  };
  empty();
  await succeed({}, { program });
  await succeed({ ...removed, ...paste(await refuse(removed, { program })) }, { program });
});
