/** Compares the roles with the calls that machines were recorded making. */

import { join } from "node:path";

import { addOccasionalCalls } from "../../e2e/security/occasionalCalls.ts";
import { Asker } from "../../e2e/security/questions/question.ts";
import {
  distinct,
  kindsOf,
  readCalls,
  recordedKinds,
  requestOf,
  RoleKind,
  scopeOf,
  type CallKind,
  type RecordedCall,
} from "../../e2e/security/recording.ts";
import { decide } from "../../e2e/security/simulator.ts";
import { unused, type AllowedCall } from "../../e2e/security/usage.ts";
import {
  getPoliciesInForce,
  names,
  renderPolicyDocuments,
  scope,
} from "../../support/policiesInForce.ts";

/**
 * The AWS calls that machines made in a recorded lab run. CALLS=calls.jsonl adds the calls of
 * another run.
 */
const golden = recordedKinds.read(
  join(import.meta.dirname, "../../e2e/security/golden/calls.json"),
);
const file = process.env["CALLS"];
const kinds = distinct([
  ...addOccasionalCalls(golden),
  ...listLogArchiveCalls(),
  // Only a member with a nearly full volume makes this call, as in
  // test/integration/agent/upkeep/slowDefragmentation.test.ts.
  {
    role: RoleKind.member,
    action: "s3:PutObject",
    resource: "arn:aws:s3:::{bucket}/control/reports/{self}.space",
    context: { "s3:if-none-match": ["*"], "s3:objectcreationoperation": ["true"] },
  },
  // Only backups older than a day get this tag, and no lab run lasts that long;
  // test/integration/agent/upkeep/upkeep.test.ts makes this call.
  {
    role: RoleKind.member,
    action: "s3:PutObjectTagging",
    resource: "arn:aws:s3:::{bucket}/backups/{self}/{name}",
    context: {
      "s3:requestobjecttag/etcd-cluster:expire": ["thinned"],
      "s3:requestobjecttagkeys": ["etcd-cluster:expire"],
    },
  },
  ...(file === undefined ? [] : kindsOfFile(file)),
]);

/**
 * The calls of the log archive, which the recorded run lacks;
 * test/integration/agent/archive/logArchive.test.ts makes them.
 */
function listLogArchiveCalls(): CallKind[] {
  const call = (
    action: string,
    key: string,
    context: Readonly<Record<string, readonly string[]>> = {},
  ): CallKind => ({
    role: RoleKind.member,
    action,
    context,
    resource: `arn:aws:s3:::{bucket}/journal/${key}`,
  });
  return [
    call("s3:GetObject", "{other}/g{name}"),
    call("s3:PutObject", "{self}/g{name}", {
      "s3:if-none-match": ["*"],
      "s3:objectcreationoperation": ["true"],
    }),
    call("s3:PutObjectTagging", "{self}/g{name}", {
      "s3:requestobjecttag/etcd-cluster:expire": ["yes"],
      "s3:requestobjecttagkeys": ["etcd-cluster:expire"],
    }),
  ];
}

function kindsOfFile(path: string): CallKind[] {
  const calls = readCalls(path);
  return kindsOf(calls, scopeOf(calls));
}

const documents = renderPolicyDocuments();

const allowed = async (role: RoleKind): Promise<AllowedCall[]> => {
  const policies = getPoliciesInForce(
    role === RoleKind.member ? Asker.member : Asker.bastion,
    documents,
  );
  const calls: AllowedCall[] = [];
  for (const kind of kinds.filter((each) => each.role === role)) {
    const request = requestOf(kind, scope, names);
    // A Deny in the bucket policy or key policy overrides the role's Allow.
    const { allowed: whole, allowedBy } = await decide(request, policies);
    calls.push({ request, allowedBy: whole ? allowedBy : [] });
  }
  return calls;
};

describe.each(Object.values(RoleKind))("the role of a %s", (role) => {
  let calls: AllowedCall[] = [];
  beforeAll(async () => {
    calls = await allowed(role);
  });

  it("allows everything that such machines called in the lab", () => {
    const refused = calls.filter(({ allowedBy }) => allowedBy.length === 0);
    expect(refused.map(({ request }) => request)).toEqual([]);
  });

  it("allows nothing that they did not call", () => {
    expect(unused(documents[role], calls)).toEqual([]);
  });
});

describe("a record of calls", () => {
  const call = (role: string, ...resources: string[]): RecordedCall => ({
    caller: `role/${role}/i-0123456789abcdef0`,
    service: "s3",
    operation: "GetObject",
    status: 200,
    needs: resources.map((resource) => ({ action: "s3:GetObject", resource, context: {} })),
  });
  const key = "arn:aws:kms:eu-central-1:123456789012:key/k1";
  const calls = [
    call("etcd-x-m2-eu-central-1", "arn:aws:s3:::etcd-x-b/backups/m1/g1.db", key),
    call("etcd-x-bastion-eu-central-1", key),
    { ...call("etcd-x-m1-eu-central-1", key), caller: "admin" },
  ];
  const where = {
    accountId: "123456789012",
    region: "eu-central-1",
    cluster: "etcd-x",
    bucket: "etcd-x-b",
    keyId: "k1",
  };

  it("reveals which cluster it is from, and one of two clusters is refused", () => {
    expect(scopeOf(calls)).toEqual(where);
    const other = call("etcd-y-m1-eu-central-1", key);
    expect(() => scopeOf([...calls, other])).toThrow(/2 different clusters: etcd-x, etcd-y/);
  });

  it("has each kind once, without real names; calls of people and refused ones do not count", () => {
    const refused = {
      ...call("etcd-x-m3-eu-central-1", "arn:aws:s3:::etcd-x-b/control/x"),
      error: "AccessDenied: no",
    };
    const found = kindsOf([...calls, ...calls, refused], where).map(
      ({ role, resource }) => `${role} ${resource}`,
    );
    expect(found).toEqual([
      "bastion arn:aws:kms:{region}:{account}:key/{key}",
      "member arn:aws:kms:{region}:{account}:key/{key}",
      "member arn:aws:s3:::{bucket}/backups/{other}/{name}",
    ]);
  });
});
