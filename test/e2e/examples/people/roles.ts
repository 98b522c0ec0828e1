/** What a viewer and an admin can and cannot do without the state. */

import assert from "node:assert/strict";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { S3 } from "@aws-sdk/client-s3";
import { SSM } from "@aws-sdk/client-ssm";
import { agentBinaryPath } from "../../../../components/contract/names/machinePaths.ts";
import { waitFor } from "../../../support/poll.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { assumeRole, changeSettings, listOperators, readEtcdStarts } from "./shop.ts";
import { readOutputs, signIn, ssh } from "./shop.ts";
import { encodeRemoteCommand } from "../../../../components/contract/api/agentWire.ts";

export async function addPeople(stack: ExampleStack): Promise<void> {
  const outputs = await readOutputs(stack);
  const starts = await readEtcdStarts(outputs);
  await changeSettings(stack, {
    operators: listOperators(stack, "ada", "lea", "vic"),
    clientCertificates: {
      app: { parameterName: "/app/etcd" },
      batch: { leafOnly: true },
      shop: { parameterName: "/shop/etcd-connection" },
    },
  });
  await stack.up(1200);
  assert.deepEqual(await readEtcdStarts(outputs), starts);
}

export async function actAsViewer(stack: ExampleStack): Promise<void> {
  const outputs = await readOutputs(stack);
  await signIn(stack, outputs, "operator", "ada").succeed("backup create");
  const { succeed } = signIn(stack, outputs, "viewer");
  await waitFor("every member's metrics", 180, async () => {
    assert.match(await succeed("status"), /3 of 3 members are up[^]*leader[^]*up to \d+ s old/);
    return true;
  });
  assert.match(await succeed("alarms"), /^no-leader /m);
  assert.match(await succeed("events"), /backup create, by ada as /);
  assert.match(await succeed("backup list"), /backups\/m\d\//);
  const vic = signIn(stack, outputs, "viewer", "vic");
  assert.match(await vic.succeed("status --verbose"), /^m1 .* i-\w+ +3\.\d+\.\d+ .* healthy$/m);
  assert.match(await vic.succeed("logs leader --lines all"), /etcd-agent\[\d+\]: running/);
  assert.match((await vic.attempt("ssh m1 true")).stderr, /vic is a viewer/);
}

export async function refuseViewer(stack: ExampleStack, context: TestContext): Promise<void> {
  const outputs = await readOutputs(stack);
  const listing = await signIn(stack, outputs, "viewer").succeed("backup list --json");
  const { bucket: Bucket, backups } = JSON.parse(listing) as {
    bucket: string;
    backups: { key: string }[];
  };
  const credentials = await assumeRole(outputs, "viewer");
  const s3 = new S3({ credentials, forcePathStyle: true });
  const ssm = new SSM({ credentials });
  const { Contents: [log] = [] } = await s3.listObjectsV2({ Bucket, Prefix: "journal/" });
  const pointer = await s3.getObject({ Bucket, Key: "config/m1/wanted" });
  const wanted = await pointer.Body?.transformToString();
  const fence = { AutoScalingGroupName: "shop-m1", MinSize: 0, DesiredCapacity: 0 };
  const byIam: Record<string, () => Promise<unknown>> = {
    "read a backup": () => s3.getObject({ Bucket, Key: backups[0]?.key }),
    "delete a backup": () => s3.deleteObject({ Bucket, Key: backups[0]?.key }),
    "read the log archive": () => s3.getObject({ Bucket, Key: log?.Key }),
    "read a desired state": () => s3.getObject({ Bucket, Key: `config/m1/${wanted?.trim()}.json` }),
    "change the description": () => s3.putObject({ Bucket, Key: "description.json", Body: "{}" }),
    "read a member's key": () => ssm.getParameter({ Name: "/shop/m1/agent-key" }),
    "read a client's key": () => ssm.getParameter({ Name: "/app/etcd" }),
    "fence a member": () => new AutoScaling({ credentials }).updateAutoScalingGroup(fence),
  };
  for (const [what, call] of Object.entries(byIam))
    await context.test(`IAM: ${what}`, () => assert.rejects(call(), { name: /^AccessDenied/ }));

  const [bastion, m1] = [outputs.bastionHost, outputs.members[0]?.address ?? ""];
  const agent = (...args: string[]) =>
    encodeRemoteCommand([agentBinaryPath, ...args], { root: true });
  const login = { login: "op-vic", keyFile: join(stack.folder, "vic") };
  assert.equal((await ssh(outputs, { ...login, host: m1 }, agent("status"))).code, 0);
  const [forced, prohibited] = [/^a viewer may only/m, /administratively prohibited/];
  for (const [what, host, words, refusal] of [
    ["a shell", m1, ["-T"], forced],
    ["values", m1, [agent("history", "--values", "yes")], forced],
    ["a restart", m1, [agent("restart")], forced],
    ["a private key", m1, ["sudo cat /etc/etcd/pki/agent.key"], forced],
    // sshd discards the error output of a subsystem.
    ["file transfer", m1, ["-s", "sftp"], /^$/],
    ["a tunnel", m1, ["-v", "-W", `${m1}:2379`], prohibited],
    ["a shell on the bastion", bastion, ["-T"], forced],
    ["a tunnel through the bastion", bastion, ["-v", "-W", `${m1}:2379`], prohibited],
  ] as const) {
    await context.test(`SSH: ${what}`, async () => {
      const { code, stdout, stderr } = await ssh(outputs, { ...login, host }, ...words);
      assert.match(stderr, refusal);
      assert.deepEqual([code, stdout], [refusal === prohibited ? 255 : 77, ""]);
    });
  }
}

export async function actAsAdmin(stack: ExampleStack): Promise<void> {
  const { succeed: ada } = signIn(stack, await readOutputs(stack), "operator", "ada");
  const read = async () => ada("etcdctl get /app/a --print-value-only");
  await ada("connect -- etcdctl --dial-timeout=30s --command-timeout=30s put /app/a 1");
  await ada("etcdctl del /app/a");
  const { value: revision } = await waitFor("the deletion in the log archive", 120, async () => {
    return /^(\d+) .* delete /m.exec(await ada("history --prefix /app/"))?.[1];
  });
  const moment = `--before-revision ${revision}`;
  assert.match(await ada(`revert --prefix /app/ ${moment} --confirm shop`), /reverted 1 keys?$/);
  assert.equal(await read(), "1");
  await ada("etcdctl put /app/a 2");
  assert.match(await ada(`restore ${moment} --confirm shop`), /all 3 members verified$/);
  assert.equal(await read(), "1");
  assert.match(await ada("replace m2 --confirm shop"), /^m2: verified on i-/);
}
