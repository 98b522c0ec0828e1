/** Tests that machines cannot read each other's keys when a company attaches a broad policy. */

import { memberSecretNames } from "../../../components/contract/names/storage.ts";
import { Asker } from "../../e2e/security/questions/question.ts";
import { decide, type PolicyStatement } from "../../e2e/security/simulator.ts";
import { getPoliciesInForce, renderPolicyDocuments, scope } from "../../support/policiesInForce.ts";

const { region, accountId, cluster, keyId } = scope;
const allowEverywhere = (...Action: string[]): PolicyStatement => ({
  Effect: "Allow",
  Action,
  Resource: "*",
});
// The part of AmazonSSMManagedInstanceCore that concerns parameters.
const managedPolicy = allowEverywhere("ssm:GetParameter", "ssm:GetParameters");

const memberKeys = [...Object.values(memberSecretNames), `${memberSecretNames.peerKey}-root-2`];
const keysOf = (owner: string, of = cluster) =>
  (owner === "bastion" ? [memberSecretNames.sshHostKey] : memberKeys).map(
    (name) => `/${of}/${owner}/${name}`,
  );
// The other cluster has the same KMS key, as with a shared `kmsKeyArn`.
const allKeys = [cluster, "other"].flatMap((of) =>
  ["m1", "m2", "m7", "bastion"].flatMap((owner) => keysOf(owner, of)),
);
// SecureStrings that the user names, under the cluster's KMS key.
const userNamed = ["/company/log-shipper/api-key", "/shop/etcd-connection"];

/** A read of a SecureString needs the call to SSM, and SSM's call to KMS in the caller's name. */
async function listReadable(asker: Asker, attached: PolicyStatement): Promise<string[]> {
  const own = getPoliciesInForce(asker, renderPolicyDocuments());
  const role = { Version: "2012-10-17", Statement: [...(own.role?.Statement ?? []), attached] };
  const readable: string[] = [];
  for (const name of [...allKeys, ...userNamed]) {
    const arn = `arn:aws:ssm:${region}:${accountId}:parameter${name}`;
    const get = { action: "ssm:GetParameters", resource: arn, context: {} };
    const decrypt = {
      action: "kms:Decrypt",
      resource: `arn:aws:kms:${region}:${accountId}:key/${keyId}`,
      context: {
        "kms:viaservice": [`ssm.${region}.amazonaws.com`],
        "kms:encryptioncontext:parameter_arn": [arn],
      },
    };
    const steps = await Promise.all([get, decrypt].map((each) => decide(each, { ...own, role })));
    if (steps.every(({ allowed }) => allowed)) readable.push(name);
  }
  return readable;
}

describe.each([
  [Asker.member, "m1"],
  [Asker.bastion, "bastion"],
])("a %s", (as, owner) => {
  test("with AmazonSSMManagedInstanceCore reads its own keys, and no client's", async () => {
    expect(await listReadable(as, managedPolicy)).toEqual(keysOf(owner));
  });

  test("that may read and decrypt everything still reads no other machine's key", async () => {
    const attached = allowEverywhere("ssm:Get*", "kms:Decrypt");
    expect(await listReadable(as, attached)).toEqual([...keysOf(owner), ...userNamed]);
  });
});
