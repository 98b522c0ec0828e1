/**
 * Tests `bastion.create: false`: Pulumi and `etcd-cluster` reach a member from this host, with
 * this host's Python and OpenSSH.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { listLabMachines } from "../../../lab/cli/fault/members.ts";
import { inside } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";

example(
  "no-bastion",
  async (stack) => {
    const outputs = await stack.outputs();
    assert.equal(outputs["bastionHost"], "");
    const [member] = outputs["members"] as [{ address: string }];
    const machines = await listLabMachines();
    assert.deepEqual(
      machines.map(({ address, publicAddress }) => [address, publicAddress]),
      [[member.address, undefined]],
    );
    await stack.etcdctl("put", "greeting", "hello");

    await stack.set("maxTxnOps", "256");
    await stack.up();
    const { stdout } = await inside(machines[0]?.leaderPid ?? 0, [
      "grep",
      "TXN",
      "/etc/etcd/etcd.env",
    ]);
    assert.match(stdout, /^ETCD_MAX_TXN_OPS="?256"?$/);
    assert.equal(await stack.etcdctl("get", "greeting", "--print-value-only"), "hello");
  },
  { project: join(programFolder, "no-bastion") },
);
