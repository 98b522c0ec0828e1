/** Tests how a move finds differences and groups them into transactions. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  diffKeyPages,
  packTransactions,
  type KeyWrite,
  type StoredKeyValue,
  type KeyPageIterator,
} from "../../../../scripts/cli/migration/changes.ts";
import {
  parseConnectionConfig,
  looksLikeEndpoints,
} from "../../../../scripts/cli/migration/externalEtcd.ts";
import {
  formatMigrationPlan,
  listMigrationProblems,
  describeOversizedKey,
  type MigrationDestination,
  type MigrationSource,
} from "../../../../scripts/cli/migration/preflight.ts";

type State = Map<string, string>;

const change = (key: string, value: string | undefined): KeyWrite => ({
  key: Buffer.from(key),
  value: value === undefined ? undefined : Buffer.from(value),
  lease: "0",
});

function apply(state: State, changes: readonly KeyWrite[]): void {
  for (const { key, value } of changes) {
    if (value === undefined) state.delete(key.toString());
    else state.set(key.toString(), value.toString());
  }
}

const text = ({ length }: { length: number }) =>
  fc.string({ unit: fc.constantFrom("a", "b", "c", "é", "\0"), maxLength: length });

/** What an etcd answers, in pages of some keys. */
async function* entries(state: State, size = 3): AsyncGenerator<StoredKeyValue[], undefined> {
  const sorted = [...state]
    .map(([key, value]) => ({ key: Buffer.from(key), value: Buffer.from(value), lease: "0" }))
    .sort((a, b) => Buffer.compare(a.key, b.key));
  for (let at = 0; at <= sorted.length; at += size)
    yield await Promise.resolve(sorted.slice(at, at + size));
}

async function found(wanted: KeyPageIterator, there: KeyPageIterator) {
  const all: KeyWrite[] = [];
  for await (const { changes } of diffKeyPages(wanted, there)) all.push(...changes);
  return all;
}

describe("transactions", () => {
  const limits = { operations: 5, bytes: 500 };
  const commits = fc.array(
    fc.record({
      size: fc.integer({ min: 1, max: 8 }),
      first: fc.integer({ min: 0, max: 9 }),
      length: fc.constantFrom(undefined, 1, 100, 400),
    }),
    { maxLength: 12 },
  );
  const described = (state: State): string =>
    [...state]
      .map(([key, value]) => `${key}=${value}`)
      .sort()
      .join(",");

  it("stay within the limits, and where possible end at the state of one revision", () => {
    fc.assert(
      fc.property(commits, (all) => {
        const groups = all.map(({ size, first, length }, at) =>
          Array.from({ length: size }, (_, index) =>
            change(`k${first + index}`, length === undefined ? undefined : `${at}`.padEnd(length)),
          ),
        );
        const wanted: State = new Map();
        const revisions = new Set(
          groups.map((group) => {
            apply(wanted, group);
            return described(wanted);
          }),
        );
        const fits = all.every(
          ({ size, length = 0 }) =>
            size <= limits.operations && size * (length + 40) <= limits.bytes,
        );
        const state: State = new Map();
        for (const each of packTransactions(groups, limits)) {
          assert.ok(each.length <= limits.operations);
          assert.equal(new Set(each.map(({ key }) => key.toString())).size, each.length);
          const size = each.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
          assert.ok(size <= limits.bytes);
          apply(state, each);
          if (fits) assert.ok(revisions.has(described(state)));
        }
        assert.equal(described(state), described(wanted));
      }),
      { numRuns: 500 },
    );
  });
});

describe("differences", () => {
  it("turn one state into the other, and there are none when both are equal", async () => {
    const states = fc.dictionary(text({ length: 3 }), text({ length: 1 }), { maxKeys: 20 });
    await fc.assert(
      fc.asyncProperty(states, states, async (one, other) => {
        const [wanted, there] = [new Map(Object.entries(one)), new Map(Object.entries(other))];
        apply(there, await found(entries(wanted), entries(there, 2)));
        assert.deepEqual([...there].sort(), [...wanted].sort());
        assert.deepEqual(await found(entries(wanted), entries(there)), []);
      }),
      { numRuns: 200 },
    );
  });
  it("include leases", async () => {
    const leased = async function* (lease: string): AsyncGenerator<StoredKeyValue[], undefined> {
      yield await Promise.resolve([{ key: Buffer.from("a"), value: Buffer.from("b"), lease }]);
    };
    assert.equal((await found(leased("7"), leased("0")))[0]?.lease, "7");
  });
});

describe("before it begins", () => {
  const none = { count: 0, some: [] };
  const contents = { keys: 9, bytes: 4096, largest: { key: "a", bytes: 1 } };
  const file: MigrationSource = {
    version: "3.5.36",
    revision: 5_000_000n,
    contents,
    leases: 0,
    users: none,
    roles: none,
    ownKeys: none,
    v2Keys: none,
    orphans: none,
    alarms: [],
  };
  const running = { clusterId: "a", mayStop: true };
  const from: MigrationSource = { ...file, running };
  const to: MigrationDestination = {
    version: "3.6.17",
    clusterId: "b",
    revision: 7n,
    keys: 0,
    filledFrom: undefined,
    receipt: undefined,
    alarms: [],
    quotaBytes: 2 ** 31,
    write: "accepted",
  };
  const problem = (origin: MigrationSource, destination = to): string =>
    listMigrationProblems(origin, destination, "raised").join("\n");

  it("speaks of a switch only if there is one", () => {
    assert.match(formatMigrationPlan(from, to, "raised"), /corrupt cluster/);
    assert.doesNotMatch(formatMigrationPlan(file, to, "raised"), /corrupt cluster|writes/);
  });
  it("refuses to give clients lower revisions than before, unless it is asked to", () => {
    assert.match(
      listMigrationProblems(from, to, "lower").join(),
      /from revision 5000000 to 7: .* --bump-revision 1005000000`/,
    );
    for (const each of ["raised", "higher", "lowerAsAsked"] as const)
      assert.deepEqual(listMigrationProblems(from, to, each), []);
    assert.match(problem({ ...from, revision: 10n ** 15n }), /more than 15 digits/);
    assert.match(problem({ ...file, revision: 10n ** 15n }), /start an etcd from the file/);
  });
  it("takes running etcds from 3.4 to 3.7, and older ones as files", () => {
    for (const version of ["3.4.0", "3.7.9"]) assert.equal(problem({ ...from, version }), "");
    assert.match(problem({ ...from, version: "3.3.27" }), /is 3.3.27.*snapshot save/);
    assert.equal(problem({ ...file, version: "3.3" }), "");
    for (const version of ["3.8", "3.10", "4.0"])
      assert.match(problem({ ...file, version }), /none after 3.7/);
  });
  it("names a setting's value only if the setting can have it", () => {
    const ofSize = (gib: number): string =>
      problem({ ...from, contents: { ...contents, bytes: gib * 2 ** 30 } });
    assert.equal(ofSize(1.79), "");
    assert.match(ofSize(1.81), /set backendQuotaGiB to 2.25 /);
    assert.match(ofSize(7.3), /backendQuotaGiB is at most 8/);
    assert.match(
      describeOversizedKey({ key: "a", bytes: 10 * 2 ** 20 }),
      /maxRequestMiB is at most 10/,
    );
  });
  it("continues only the same cluster's move, into an etcd that accepts writes", () => {
    assert.equal(problem(from, { ...to, keys: 5, filledFrom: "a" }), "");
    assert.match(
      problem(file, { ...to, keys: 5, filledFrom: "a" }),
      /being filled from another one/,
    );
    assert.match(problem(from, { ...to, alarms: ["moved"] }), /have been moved away.*alarm disarm/);
    assert.match(
      problem({ ...from, running: { ...running, mayStop: false } }),
      /may not raise the alarm/,
    );
  });
});

describe("the other etcd's address and certificates", () => {
  it("are given as for etcdctl", () => {
    const { endpoints, credentials, auth } = parseConnectionConfig("https://a,https://b:1", {
      ETCDCTL_USER: "root:a:b",
    });
    assert.deepEqual(endpoints, ["https://a:2379", "https://b:1"]);
    assert.ok(credentials !== undefined);
    assert.deepEqual(auth, { username: "root", password: "a:b" });
    const typed = parseConnectionConfig("http://a", {
      ETCDCTL_USER: "root",
      ETCDCTL_PASSWORD: "c",
    });
    assert.deepEqual(typed, {
      endpoints: ["http://a:2379"],
      auth: { username: "root", password: "c" },
    });
  });
  it("may lack a scheme or have an empty password, as for etcdctl", () => {
    assert.deepEqual(
      parseConnectionConfig("10.0.0.4:2379", { ETCDCTL_USER: "root:pw", ETCDCTL_PASSWORD: "" }),
      {
        endpoints: ["http://10.0.0.4:2379"],
        auth: { username: "root", password: "pw" },
      },
    );
    const { endpoints } = parseConnectionConfig("a:1,[::1]:2", {
      ETCDCTL_CACERT: import.meta.filename,
    });
    assert.deepEqual(endpoints, ["https://a:1", "https://[::1]:2"]);
  });
  it("may have a CA file with a byte order mark and CRLF, but only in UTF-8", (context) => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-ca-"));
    context.after(() => {
      rmSync(folder, { recursive: true });
    });
    const file = join(folder, "ca.crt");
    writeFileSync(file, "\ufeff-----BEGIN CERTIFICATE-----\r\n", "utf16le");
    assert.throws(() => parseConnectionConfig("a:1", { ETCDCTL_CACERT: file }), {
      message: "the file of ETCDCTL_CACERT is not UTF-8: save it as PEM, in UTF-8",
    });
    writeFileSync(file, "\ufeff-----BEGIN CERTIFICATE-----\r\n");
    const { credentials } = parseConnectionConfig("a:1", { ETCDCTL_CACERT: file });
    assert.equal(credentials?.rootCertificate.toString(), "-----BEGIN CERTIFICATE-----\n");
  });
  it("are told from a file, and never repeated with a password", () => {
    const typed = ["10.0.0.4:2379", "a:1,b:2", "unix://a", "snapshot.db", "./a:1", "etcd-10:00.db"];
    assert.deepEqual(typed.map(looksLikeEndpoints), [true, true, true, false, false, false]);
    assert.throws(
      () => parseConnectionConfig("https://root:secret@a", {}),
      (error: Error) => !error.message.includes("secret"),
    );
  });
  for (const urls of [
    "",
    "a",
    "https://a,b:1",
    "https://a,http://b",
    "https://root:secret@a",
    "ftp://a",
  ]) {
    it(`is not ${JSON.stringify(urls)}`, () => {
      assert.throws(() => parseConnectionConfig(urls, {}), /expected https/);
    });
  }
});
