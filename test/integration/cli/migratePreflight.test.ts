/** Tests what a move finds out before it copies, with real etcds. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, describe, it } from "node:test";
import {
  inspectMigrationDestination,
  isRevisionCompacted,
  inspectMigrationSource,
} from "../../../scripts/cli/migration/inspect.ts";
import type { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import { migrateKeys, verifyMigration } from "../../../scripts/cli/migration/migrate.ts";
import {
  parseConnectionConfig,
  connectToExternalEtcd,
} from "../../../scripts/cli/migration/externalEtcd.ts";
import {
  formatMigrationPlan,
  listMigrationProblems,
} from "../../../scripts/cli/migration/preflight.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import {
  dump,
  Ends,
  fill,
  createReportRecorder,
  neverAborted,
  put,
  sourceVersions,
  type Side,
} from "../../support/etcd/moveEnds.ts";
import { prepareTlsListener } from "../../support/etcd/tlsFlags.ts";

const address = allocateAddress();
const ends = new Ends();
afterEach(async () => ends.stop());
after(async () => ends.end());

async function look(
  from: FailoverEtcdClient,
  to: FailoverEtcdClient,
): Promise<{ problems: string[]; text: string; bytes: number }> {
  const origin = await inspectMigrationSource(from, createReportRecorder());
  const destination = await inspectMigrationDestination(to, origin.contents?.largest.bytes ?? 0);
  return {
    problems: listMigrationProblems(origin, destination, "raised"),
    text: formatMigrationPlan(origin, destination, "raised"),
    bytes: origin.contents?.bytes ?? 0,
  };
}

async function moveNow(from: FailoverEtcdClient, { etcd: to }: Side): Promise<number> {
  const request = { from, to, isWanted: () => true, report: createReportRecorder() };
  return (await verifyMigration(request, await migrateKeys(request))).keys;
}

async function connect(
  urls: string,
  variables: Record<string, string> = {},
  said: string[] = [],
): Promise<FailoverEtcdClient> {
  return ends.closing(
    await connectToExternalEtcd(parseConnectionConfig(urls, variables), neverAborted, (text) =>
      said.push(text),
    ),
  );
}

function file(name: string, text: string): string {
  writeFileSync(join(ends.folder, name), text);
  return join(ends.folder, name);
}

const [authority, stranger] = [await createTestCa("theirs"), await createTestCa("stranger")];
const ETCDCTL_CACERT = file("ca.crt", authority.certificate);
const server = await authority.sign("server", [address]);

async function certificateOf(name: string, by = authority): Promise<Record<string, string>> {
  const { certificate, key } = await by.sign(name, []);
  return {
    ETCDCTL_CACERT,
    ETCDCTL_CERT: file(`${name}.crt`, certificate),
    ETCDCTL_KEY: file(`${name}.key`, key),
  };
}

/**
 * Starts an etcd again with a second listener, which wants a client certificate. Returns its URL.
 */
async function withTls({ processes, member }: Side): Promise<string> {
  await processes.stop(member);
  processes.start(
    member,
    [member],
    "new",
    prepareTlsListener(member, { address, server, ca: authority.certificate }),
  );
  await processes.serving(member);
  return `https://${address}:2379`;
}

for (const version of sourceVersions) {
  describe(`etcd ${version}`, () => {
    it("moves with the role root, by password or certificate, with TLS or without; other users are told what they lack", async () => {
      const [old, fresh] = await Promise.all([ends.side({ version }), ends.side()]);
      await fill(old, 100);
      await old.client.leaseClient.leaseGrant({ ID: "5", TTL: 600 });
      const wanted = await dump(old);
      const { auth } = old.client;
      for (const name of ["root", "app"]) await auth.roleAdd({ name });
      const perm = {
        permType: "Read",
        key: Buffer.from("/registry/"),
        range_end: Buffer.from("/registry0"),
      } as const;
      await auth.roleGrantPermission({ name: "app", perm });
      for (const [user, role] of [
        ["root", "root"],
        ["admin", "root"],
        ["app", "app"],
      ] as const) {
        await auth.userAdd({ name: user, password: "secret", options: { no_password: false } });
        await auth.userGrantRole({ user, role });
      }
      await auth.authEnable();
      const [plain, secure] = [old.member.clientUrl, await withTls(old)];

      const lacking = [
        connect(plain),
        connect(plain, { ETCDCTL_USER: "app:secret" }),
        connect(secure, await certificateOf("app")),
        connect(secure, await certificateOf("nobody")),
      ];
      for (const from of await Promise.all(lacking)) {
        const { problems } = await look(from, fresh.etcd);
        assert.match(
          problems.join("\n"),
          /^the old etcd's user may not read all keys.*: name one with the role root, by ETCDCTL_USER.*$/,
        );
      }
      await assert.rejects(
        connect(plain, { ETCDCTL_USER: "root:wrong" }),
        /refuses this user or password/,
      );

      for (const from of [
        await connect(plain, { ETCDCTL_USER: "root", ETCDCTL_PASSWORD: "secret" }),
        await connect(secure, { ...(await certificateOf("nobody")), ETCDCTL_USER: "root:secret" }),
        await connect(secure, await certificateOf("admin")),
      ]) {
        const { problems, text } = await look(from, fresh.etcd);
        assert.deepEqual(problems, []);
        assert.match(text, /Carried over: 100 keys with values, and 1 lease\./);
        assert.match(
          text,
          /- 3 users \("admin", "app", "root"\).*\n {2}- 2 roles \("app", "root"\)\n/,
        );
        assert.equal(await moveNow(from, fresh), 100);
        assert.deepEqual(await dump(fresh), wanted);
        await old.processes.etcdctl(old.member, "--user=root:secret", "alarm", "disarm");
        await fresh.client.kv.deleteRange({ key: Buffer.of(0), range_end: Buffer.of(0) });
      }
    });

    it("has what is left behind counted and named", async () => {
      const hasV2 = version < "3.6";
      const [old, fresh] = await Promise.all([
        ends.side({ version, flags: hasV2 ? ["--enable-v2"] : [] }),
        ends.side(),
      ]);
      await old.client.kv.txn({
        success: ["a", "b", "c", "d", "e", "f"].map((name) => put(`etcd-cluster/${name}`, "")),
      });
      if (hasV2)
        await fetch(`${old.member.clientUrl}/v2/keys/service/leader?value=1`, { method: "PUT" });
      const { text } = await look(old.etcd, fresh.etcd);
      assert.deepEqual(text.match(/^ {2}- .*/gm), [
        "  - the history: earlier values of keys",
        `  - 6 keys ("etcd-cluster/a", "etcd-cluster/b", "etcd-cluster/c", "etcd-cluster/d", "etcd-cluster/e", and 1 more): etcd-cluster/ is the prefix of a cluster's agents`,
        ...(hasV2
          ? [`  - 1 key ("/service/leader") of the v2 API, whose writes the switch does not stop`]
          : []),
      ]);
    });
  });
}

describe("before a move", () => {
  const large = { flags: [`--max-request-bytes=${3 * 2 ** 20}`] };

  it("all problems are listed at once, and nothing is written", async () => {
    const [old, fresh] = await Promise.all([
      ends.side(large),
      ends.side({ flags: ["--quota-backend-bytes=4194304"] }),
    ]);
    await old.client.kv.txn({ success: [put("/large", Buffer.alloc(1_700_000))] });
    await fill(old, 10_000);
    await old.processes.alarm(old.member, "ACTIVATE", "1", "CORRUPT");
    const revision = await fresh.processes.put(fresh.member, "theirs", "1");
    assert.deepEqual((await look(old.etcd, fresh.etcd)).problems, [
      "the old etcd has the alarm CORRUPT, so a member's keys may be wrong: remove that member, and run `etcdctl alarm disarm` there",
      "the new etcd has 1 key already, which a move would delete: use an empty one, or delete them yourself",
      "the keys take about 3.7 MiB, more than 90% of the new etcd's quota of 4.0 MiB: set backendQuotaGiB to 0.25 or more (etcd's --quota-backend-bytes)",
      `the key "/large" has 1700006 bytes with its value, too many for one request to the new etcd: set maxRequestMiB to 2 or more (etcd's --max-request-bytes)`,
    ]);
    assert.equal(await fresh.etcd.revision(), revision);
    assert.match(
      (await look(fresh.etcd, fresh.etcd)).problems.join(),
      /^both ends are the cluster/,
    );
  });

  it("a value is taken exactly if it can be written, and one that grows meanwhile is named", async () => {
    const [old, fresh] = await Promise.all([ends.side(large), ends.side()]);
    const { ID } = await old.client.leaseClient.leaseGrant({ TTL: 600 });
    const fits = async (bytes: number): Promise<boolean> => {
      await old.client.kv.txn({ success: [put("/large", Buffer.alloc(bytes), ID)] });
      return (await look(old.etcd, fresh.etcd)).problems.length === 0;
    };
    assert.equal(await fits(1.5 * 2 ** 20 - 100), false);
    await assert.rejects(
      moveNow(old.etcd, fresh),
      /the key "\/large" has 1572770 bytes.*maxRequestMiB to 2 /,
    );
    assert.equal(await fits(1.5 * 2 ** 20 - 350), true);
    assert.equal(await moveNow(old.etcd, fresh), 1);
  });

  for (const [keys, bytes] of [
    [10_000, 106],
    [1000, 2100],
    [300, 9000],
  ] as const) {
    it(`the size of ${keys} values of ${bytes} bytes is estimated within a fifth`, async () => {
      const [old, fresh] = await Promise.all([ends.side(), ends.side()]);
      await fill(old, keys, bytes);
      const estimate = (await look(old.etcd, fresh.etcd)).bytes;
      await moveNow(old.etcd, fresh);
      // It saves what has been applied.
      await fresh.client.maintenance.hash();
      const ratio = estimate / Number((await fresh.client.maintenance.status()).dbSizeInUse);
      assert.ok(ratio > 0.8 && ratio < 1.2, String(ratio));
    });
  }

  it("only a compacted revision counts as passed", async () => {
    const side = await ends.side();
    await fill(side, 300);
    await side.client.kv.compact({ revision: "3" });
    const answers = await Promise.all(
      [2n, 3n, 4n, 5n].map(async (each) => isRevisionCompacted(side.etcd, each)),
    );
    assert.deepEqual(answers, [true, false, false, false]);
  });

  it("an etcd that cannot be reached is explained", async () => {
    const [old, other] = await Promise.all([ends.side(), ends.side()]);
    const [plain, secure] = [old.member.clientUrl, await withTls(old)];
    const closed = old.processes.member("none").clientUrl;
    const client = await certificateOf("client");
    const cases = [
      [closed, {}, /nothing listens there/],
      [secure, {}, /not trusted: set ETCDCTL_CACERT/],
      [secure, { ETCDCTL_CACERT }, /ETCDCTL_CERT and ETCDCTL_KEY/],
      [secure, await certificateOf("stranger", stranger), /ETCDCTL_CERT and ETCDCTL_KEY/],
      [secure, { ...client, ETCDCTL_KEY: "" }, /belong together/],
      [secure, { ...client, ETCDCTL_KEY: ETCDCTL_CACERT }, /not a certificate and its key/],
      [
        secure,
        { ETCDCTL_KEY: "-----BEGIN" },
        /^Error: ETCDCTL_KEY does not name a file that can be read \(ENOENT\)$/,
      ],
      [secure.replace("https", "http"), {}, /use https:\/\/ if it has TLS/],
      [plain.replace("http", "https"), client, /use http:\/\/ if it has no TLS/],
      [`${plain},${other.member.clientUrl}`, {}, /are members of 2 clusters/],
    ] as const;
    for (const [urls, variables, message] of cases)
      await assert.rejects(connect(urls, variables), message);
    const said: string[] = [];
    assert.equal(
      await (await connect(`${closed},${plain}/`, { ETCDCTL_USER: "root:a" }, said)).revision(),
      1n,
    );
    assert.deepEqual(said, [
      "ETCDCTL_USER is not used: the other etcd has access control off",
      `${closed}: nothing listens there: check the address and the port (No connection established. Last error: Error: connect ECONNREFUSED ${new URL(closed).host}. Resolution note: )`,
    ]);
  });
});
