/** Tests that two clusters in one program stay apart. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import { getMachineNamespace } from "../../../lab/machines/machines.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import type { ClientTls } from "../faults/writer/endpoint.ts";
import { WriterProcess } from "../faults/writer/process.ts";
import { must } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import type { ExampleStack } from "./harness/stack.ts";

/** What `connection` is, as another program sees it. */
interface Connection {
  readonly endpoints: readonly string[];
  readonly caCertificate: string;
  readonly certificate: string;
  readonly key: string;
}

const tlsOf = ({ caCertificate: ca, certificate, key }: Connection): ClientTls => ({
  ca,
  certificate,
  key,
});

async function findMachineId(bastion: string): Promise<string> {
  const machine = (await listLabMachines()).find(({ publicAddress }) => publicAddress === bastion);
  assert.ok(machine, `no machine has the address ${bastion}`);
  return machine.id;
}

/** Connects to a cluster from a bastion's network, and returns how far it got or the error's code. */
async function tryHandshake(connection: Connection, bastion: string): Promise<string> {
  const { caCertificate: ca, certificate: cert, key } = connection;
  const options = { host: addressOf(connection), port: 2379, ca, cert, key };
  const input = `const socket = require("node:tls").connect(${JSON.stringify(options)});
    const end = (result) => { console.log(result); process.exit(); };
    socket.on("error", ({ code }) => end(code));
    setTimeout(() => end(socket.connecting ? "dropped" : "connected"), ${scaleDeadline(2000)});`;
  const namespace = `--net=/run/netns/${getMachineNamespace(await findMachineId(bastion))}`;
  return (await must("nsenter", [namespace, process.execPath, "-"], { input })).stdout;
}

/**
 * A client in the network of a cluster's bastion, which bears the security group of its clients.
 */
async function client(connection: Connection, bastion: string): Promise<WriterProcess> {
  const machineId = await findMachineId(bastion);
  const address = addressOf(connection);
  const members = [{ name: "m1", address }];
  const tls = tlsOf(connection);
  return WriterProcess.start({ machineId, members, tls, prefix: "x/", streams: 0 });
}

function addressOf({ endpoints }: Connection): string {
  return new URL(endpoints[0] ?? "").hostname;
}

/** Mistakes of another project, each told before anything of the cluster exists. */
async function refusals(stack: ExampleStack): Promise<void> {
  await stack.set("mistake", "options");
  const collected = await stack.refusedPreview();
  assert.match(collected, /cannot be built as configured \(3 problems\); nothing was changed/);
  assert.doesNotMatch(collected, /unhandled exception|\.js:\d+/);
  assert.match(collected, /sise: there is no such argument/);
  assert.match(collected, /clientCidrs is true: a list is expected/);
  assert.match(collected, /zones is \["eu-central-1a"\]: 3 members .* need 3 zones/);
  await stack.set("mistake", "region");
  assert.match(
    await stack.refusedPreview(),
    /region is "eu-west-1": the AWS provider in use is for eu-central-1/,
  );
  await stack.set("mistake", "provider");
  assert.match(
    await stack.refusedPreview(),
    /region is "eu-central-1": the AWS provider in use is for eu-west-1/,
  );
  await stack.pulumi(["config", "rm", "mistake"]);
}

example(
  "two-clusters",
  async (stack) => {
    const outputs = await stack.outputs();
    const [one, two] = outputs["connections"] as [Connection, Connection];
    const [first, second] = outputs["bastions"] as [string, string];
    assert.notEqual(addressOf(one), addressOf(two));
    const mine = await client(one, first);
    const theirs = await client(two, second);
    try {
      await mine.put(addressOf(one), "whose", "one", scaleDeadline(10));
      await theirs.put(addressOf(two), "whose", "two", scaleDeadline(10));
    } finally {
      await mine.end();
      await theirs.end();
    }
    // With the right certificate, only the security group can refuse.
    assert.equal(await tryHandshake(one, second), "dropped");
    assert.equal(await tryHandshake(two, first), "dropped");
    // From the right security group, only etcd's check of the certificate can refuse.
    for (const [cluster, bastion, { certificate, key }] of [
      [one, first, two],
      [two, second, one],
    ] as const) {
      const result = await tryHandshake({ ...cluster, certificate, key }, bastion);
      assert.equal(result, "ERR_SSL_TLSV1_ALERT_UNKNOWN_CA");
    }
  },
  { project: join(programFolder, "two-clusters"), prepare: refusals },
);
