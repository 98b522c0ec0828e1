/** Tests which clients a run may leave out, and what its refusal says. */

import { clientLedgerSchema } from "../../../components/contract/stored/runRecords.ts";
import { formatProblem } from "../../../components/contract/util/problems.ts";
import {
  checkDroppedClients,
  type ClientsOfRun,
} from "../../../components/plan/changes/droppedClients.ts";
import type { LedgerCertificate } from "../../../components/plan/changes/revocation.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";

const now = Date.parse("2030-01-01T00:00:00Z");
const named = { client: "shop", isNameless: false };
const forGateway = { client: "shop", isNameless: true };

async function issue(
  client: string,
  { subject = client, issuer = "etcd client CA", key = 1, endsAt = "2030-06-01T00:00:00Z" } = {},
): Promise<LedgerCertificate> {
  const { certificate: pem } = await (await createTestCa(issuer)).sign(subject, []);
  return { client, key, endsAt, pem };
}

function check(
  certificates: LedgerCertificate[],
  run: Partial<ClientsOfRun> = {},
  revokedKeys = {},
) {
  return checkDroppedClients(
    clientLedgerSchema.parse({ certificates, revokedKeys }),
    { issued: [], revokedClientKeys: {}, authorities: "1", roots: "1", ...run },
    now,
  );
}

test("the refusal names each client, and a line that keeps the other revocations", async () => {
  const certificates = [
    await issue("shop"),
    await issue("shop", { key: 2, endsAt: "2030-09-01T00:00:00Z" }),
    await issue("shop", { key: 2 }),
    await issue("a.b"),
  ];
  const revokedClientKeys = { operator: 3, shop: 1 };
  expect(check(certificates, { revokedClientKeys }).map(formatProblem)).toEqual([
    `revokedClientKeys: a client cannot leave the program with a valid key.
      The program no longer issues the certificate of a.b, whose key 1 is valid until 2030-06-01.
      The program no longer issues the certificate of shop, whose key 2 is valid until 2030-09-01.
      This revokes the keys, which cannot be undone:
        revokedClientKeys: { operator: 3, shop: 2, "a.b": 1 },
    Remedy: revoke them, or put back each client that is still in use, which leaves its key valid. If the program issues a certificate in an apply or after an await, move that call right after the constructor instead (docs/runbooks/certificates.md#remove-a-client).`,
  ]);
  const [inConfig] = check(certificates, { revokedClientKeys, fromStackConfig: true });
  expect(inConfig?.table?.slice(3)).toEqual([
    `  pulumi config set --path 'etcd-cluster:revokedClientKeys["a.b"]' 1`,
    "  pulumi config set --path 'etcd-cluster:revokedClientKeys.shop' 2",
  ]);
  expect(check(certificates)[0]?.table?.at(-1)).toBe('  revokedClientKeys: { "a.b": 1, shop: 2 },');
  expect(check(certificates, { revokedClientKeys: { shop: 2, "a.b": 1 } })).toEqual([]);
});

test("an expired certificate, a revoked one and the operator's need no line", async () => {
  expect(check([await issue("shop", { endsAt: "2030-01-01T00:00:00Z" })])).toEqual([]);
  expect(check([await issue("shop", { endsAt: "2030-01-01T00:00:01Z" })])).toHaveLength(1);
  expect(check([await issue("shop")], {}, { shop: 1 })).toEqual([]);
  expect(check([await issue("operator")])).toEqual([]);
  expect(check([await issue("constructor")])).toHaveLength(1);
});

test.each([
  ["shop", [named], 0],
  ["shop", [forGateway], 1],
  ["", [forGateway], 0],
  ["", [named], 0],
  ["", [{ client: "till", isNameless: true }], 1],
])("the subject %j, in a run that issues %j", async (subject, issued, problems) => {
  expect(check([await issue("shop", { subject })], { issued })).toHaveLength(problems);
});

test("the refusal says that the line also revokes a gateway certificate in use", async () => {
  const listRows = async (issued: ClientsOfRun["issued"]) =>
    check([await issue("shop")], { issued })[0]?.table?.filter((row) => row.includes("gateway"));
  expect(await listRows([forGateway])).toHaveLength(1);
  expect(await listRows([])).toEqual([]);
});

test.each([
  ["etcd client CA", "2+1", "1", 1],
  ["etcd client CA", "2", "1", 0],
  ["etcd client CA", "1", "2", 0],
  ["etcd client CA 2", "2", "2+1", 1],
  ["etcd client CA 2", "1", "1", 0],
  ["etcd client CA of root 2", "1", "2", 1],
  ["etcd client CA 3 of root 2", "3", "3", 0],
  ["etcd client root", "2", "1", 1],
  ["etcd client root", "1", "2", 0],
  ["etcd client root 2", "2", "2", 1],
  ["an unknown issuer", "2", "2", 1],
])(
  "a certificate of %s, with the CAs %s and the roots %s",
  async (issuer, authorities, roots, problems) => {
    expect(check([await issue("shop", { issuer })], { authorities, roots })).toHaveLength(problems);
  },
);
