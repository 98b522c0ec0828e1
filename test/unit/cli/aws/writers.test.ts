/** Tests how key changes are joined with the commands' events. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { KeyHistoryEntry } from "../../../../components/contract/api/pastKeys.ts";
import type { ClusterEvent } from "../../../../components/contract/stored/events.ts";
import { addPeopleToChanges } from "../../../../scripts/cli/aws/writers.ts";

const ada = { person: "ada", revisions: [7] };
const revoking = { ...ada, verb: "lease revoke" };

const rows: [string, Partial<KeyHistoryEntry>, Partial<ClusterEvent>[], unknown][] = [
  ["a recorded revision", {}, [ada], "ada"],
  ["a login of its own", { user: "app" }, [ada], "ada"],
  ["another revision", { revision: 8 }, [ada], null],
  ["an interrupted command", {}, [{ person: "ada", outcome: "started" }], null],
  ["two claims", {}, [ada, { ...ada, person: "bob" }], null],
  ["a revoked lease", { kind: "delete", cause: "leaseRevoked" }, [revoking], "ada"],
  ["a deletion just before the revocation", { kind: "delete" }, [revoking], null],
  ["a client's write", { user: "app" }, [], undefined],
  ["an agent's own key", { key: "etcd-cluster/turn" }, [], undefined],
];

for (const [name, differences, claims, person] of rows) {
  test(`${name}: ${String(person)}`, () => {
    const change = { revision: 7, at: 0, kind: "put", key: "/a", user: "agent-m1" } as const;
    const events = claims.map((each) => ({ at: 0, kind: "command", text: "", ...each }));
    const [traced] = addPeopleToChanges({ changes: [{ ...change, ...differences }] }, events);
    assert.equal(traced?.person, person);
  });
}
