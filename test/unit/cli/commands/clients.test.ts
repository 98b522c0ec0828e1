/** Tests what `clients` reads from the recorded states of earlier releases, and how it prints it. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatClients,
  listClients,
  type Client,
} from "../../../../scripts/cli/commands/clients.ts";
import { findClustersInState } from "../../../../scripts/cli/stack/stateOutputs.ts";
import { findResource } from "../../../../scripts/cli/stateRepair/evidence.ts";
import { readPast } from "../../../fixtures/stateFixture.ts";

const [now, later] = [Date.parse("2027-01-05"), Date.parse("2029-01-01")];

const readCluster = (file: string) => findClustersInState(readPast(file).state)[0] ?? assert.fail();

const summarize = (clients: readonly Client[]): string[] =>
  clients.flatMap(({ name, keys }) =>
    keys.map(({ number, state, isRecorded }) => `${name} ${number} ${state} ${isRecorded}`),
  );

for (const file of ["61e7819", "7ea6435", "ad8460f", "ef98a78", "2c5b149", "0bea946"]) {
  test(`${file}: a revoked key is listed until it expires, and the current one always`, () => {
    const cluster = readCluster(`${file}.json`);
    assert.deepEqual(summarize(listClients(cluster, now)), [
      "operator 2 current true",
      "operator 1 revoked true",
    ]);
    assert.deepEqual(summarize(listClients(cluster, later)), ["operator 2 expired true"]);
  });
}

test("a certificate that was issued too late is listed as not on record", () => {
  const cluster = readCluster("0bea946.json");
  Object.assign(findResource(cluster, "Issued")?.outputs ?? {}, { certificates: [] });
  assert.deepEqual(summarize(listClients(cluster, now)), ["operator 2 current false"]);
});

test("a state without the record is refused, because the list would miss keys", () => {
  assert.throws(() => listClients(readCluster("8a4a535.json"), now), {
    message:
      "the record of the clients' certificates cannot be read, because it has none of its fields: run `pulumi up` with this version of the package, which says if the state needs a repair",
  });
});

test("the table has a row for each key, and names the keys that need attention", () => {
  const key = {
    number: 1,
    isForGateway: false,
    isRecorded: true,
    serialNumber: "AB",
    expiresAt: "2028-01-05T10:00:00.000Z",
  };
  const limited = { hasFullAccess: false, permissions: [] };
  const open = { hasFullAccess: true, permissions: [] };
  const permissions = [
    { prefix: "", access: "read" },
    { prefix: "/a\u009b", access: "write" },
  ] as const;
  const keys = [
    { ...key, state: "current", number: 2, isRecorded: false },
    { ...key, state: "valid", isForGateway: true },
  ] as const;
  assert.equal(
    formatClients([
      { ...limited, name: "app", permissions, keys },
      { ...open, name: "gone", keys: [{ ...key, state: "revoked" }] },
      { ...open, name: "operator", keys: [{ ...key, state: "expired" }] },
      { ...limited, name: "typo", keys: [] },
    ]),
    String.raw`CLIENT    KEY          STATE             EXPIRES     SERIAL  PERMISSIONS
app       2            current           2028-01-05  AB      read "", write "/a\u{9b}"
app       1 (gateway)  old, still valid  2028-01-05  AB
gone      1            revoked           2028-01-05  AB      none
operator  1            expired           2028-01-05  AB      full access
typo      -            no certificate    -           -       none

app: an old key is still valid. Raising revokedClientKeys to its number revokes every key up to that number.

app: the certificate is not on record, so revokedClientKeys cannot revoke it. Issue it right after the cluster is constructed, and run ${"`pulumi up`"}.`,
  );
});
