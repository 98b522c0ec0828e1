/** Renews the web app's certificate with the job of its README. */

import assert from "node:assert/strict";
import { listLabMachines } from "../../../../lab/cli/fault/members.ts";
import { readJobCommand } from "../../../support/renewals.ts";
import { inside } from "../../lab/support.ts";
import { makeCertificatesDue } from "../harness/renewal.ts";
import type { ExampleStack } from "../harness/stack.ts";

async function readCertificate(address: string): Promise<string> {
  const pid = (await listLabMachines()).find((each) => each.address === address)?.leaderPid;
  assert.ok(pid !== undefined, `no machine runs at ${address}`);
  const outcome = await inside(pid, ["cat", "/opt/web-app/current/etcd-certificate.pem"]);
  assert.equal(outcome.code, 0, outcome.stderr);
  return outcome.stdout;
}

export async function testRenewal(stack: ExampleStack, addresses: string[]): Promise<void> {
  const old = await Promise.all(addresses.map(readCertificate));
  await makeCertificatesDue(stack, /-consumer-web-(app|db)$/);
  await stack.shell(readJobCommand("examples/ha-web-app/README.md"), 900);
  for (const address of addresses) {
    assert.ok(!old.includes(await readCertificate(address)), `${address} has the old certificate`);
  }
  await stack.pulumi(["preview", "--expect-no-changes"], 300);
}
