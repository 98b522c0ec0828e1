/** Removes and adds a client. Nothing here waits once `pulumi up` has ended. */

import assert from "node:assert/strict";
import { execa } from "execa";
import { eventually } from "../../support/poll.ts";
import { must, run } from "../lab/support.ts";
import { enterBastion, prepareEtcdctl } from "./clients.ts";
import { buildAccessSettings, operate, type Scene } from "./steps.ts";

export async function removeClient({ stack, cluster, context }: Scene): Promise<void> {
  const members = await prepareEtcdctl("batch", context);
  const watches = members.map((batch) => {
    const watch = execa("nsenter", [...batch, "watch", "/batch/key"], { reject: false });
    context.after(() => watch.kill());
    const seen = { text: "" };
    watch.stdout.on("data", (bytes) => (seen.text += String(bytes)));
    return { pid: watch.pid, seen };
  });
  const listSockets = [...(await enterBastion()), "ss", "-Htnp", "state", "established"];
  const listConnections = async () => {
    const { stdout } = await must("nsenter", listSockets);
    const sockets = stdout.replaceAll(/ +/g, " ").split("\n");
    return sockets
      .filter((line) => watches.some(({ pid }) => line.includes(`pid=${pid},`)))
      .flatMap((line) => /\S+ \S+:2379\b/.exec(line) ?? []);
  };
  await eventually(async () => {
    for (const batch of members) await must("nsenter", [...batch, "put", "/batch/key", "before"]);
    for (const { seen } of watches) assert.match(seen.text, /^before$/m);
  });
  const connections = await listConnections();
  assert.equal(connections.length, 3);

  stack.set(buildAccessSettings(["app"]));
  const line = /pulumi config set --path 'etcd-cluster:revokedClientKeys\.batch' 1.*/;
  const { output } = await stack.refusedUp(line);
  await must("bash", ["-c", line.exec(output)?.[0] ?? ""], { env: cluster.environment });
  const ending = await stack.start().end();
  assert.equal(ending.code, 0, ending.output);
  // The next change of the settings writes the stack's file anew.
  stack.set({ "etcd-cluster:revokedClientKeys": { batch: 1 } });

  const [left, ...puts] = await Promise.all([
    listConnections(),
    ...members.map(async (batch) => run("nsenter", [...batch, "put", "/batch/key", "refused"])),
  ]);
  // etcdctl reconnects silently, so only its connections show that a watch has ended.
  assert.deepEqual(
    left.filter((each) => connections.includes(each)),
    [],
  );
  for (const { code, stderr } of puts) assert.equal(code, 1, stderr);
  assert.equal(await operate(cluster, "etcdctl -- get /batch/key --print-value-only"), "before");
  await operate(cluster, "etcdctl -- put /batch/key after");
  assert.doesNotMatch(await operate(cluster, "etcdctl -- user list"), /^batch$/m);
  for (const { seen } of watches) assert.doesNotMatch(seen.text, /^after$/m);
}

export async function addClient({ stack, context }: Scene): Promise<void> {
  stack.set(buildAccessSettings(["app", "shop"]));
  const { code, output } = await stack.start().end();
  assert.equal(code, 0, output);
  const members = await prepareEtcdctl("shop", context);
  await Promise.all(members.map(async (shop) => must("nsenter", [...shop, "put", "/shop/a", "1"])));
}
