/** A transaction that etcd refuses, and the updates that follow it, all with plain etcdctl on m1. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { requireMachine, type LabMember } from "../../../lab/cli/fault/members.ts";
import { runOnMember } from "../../../lab/cli/fault/processes.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { etcdctl, memberNow } from "../faults/harness/machine.ts";
import { must } from "../lab/support.ts";

/** The stack's setting that gives the user `shop` only its own prefix. */
export const shopAccess = {
  "etcd-cluster:accessControl": {
    enabled: true,
    users: { shop: [{ prefix: "/shop/", access: "readwrite" }] },
  },
};

/** Sends a transaction; the script's arguments are its text, and flags for etcdctl. */
const transact = 'printf "$1" | etcdctl "${@:2}" txn 2>&1 || true';

/** Updates five keys in turn by compare-and-swap, and prints each update that was acknowledged. */
const updateInTurn = `
for value in $(seq 30); do
  key=$1$((value % 5))
  revision=$(etcdctl get "$key" -w fields | awk '/"ModRevision"/ {print $3}')
  printf 'mod("%s") = "%s"\\n\\nput %s %s\\n\\n\\n' "$key" "$revision" "$key" "$value" |
    etcdctl txn | grep -q SUCCESS || break
  echo "$key $value"
done`;

async function runScript(member: LabMember, script: string, ...args: string[]): Promise<string> {
  return runOnMember(member, ["bash", "-c", script, "-", ...args], { timeoutSeconds: 120 });
}

/** Puts five keys under a prefix, and compacts. */
export async function putFiveKeys(member: LabMember, prefix: string): Promise<void> {
  for (const key of [0, 1, 2, 3, 4]) await etcdctl(member, "put", `${prefix}${key}`, "0");
  await compactNow(member);
}

export async function compactNow(member: LabMember): Promise<void> {
  const { header } = JSON.parse(await etcdctl(member, "get", "none", "-w", "json"));
  await etcdctl(member, "compact", String(header.revision));
}

export async function sendCompactedRead(member: LabMember, prefix: string): Promise<void> {
  const text = `\\nput ${prefix}refused 1\\nget ${prefix}0 --rev=2\\n\\n\\n`;
  assert.match(await runScript(member, transact, text), /required revision has been compacted/);
}

/** Sends as `shop` a transaction whose other branch reads outside the user's prefix. */
export async function sendForbiddenRead(cluster: Cluster, prefix: string): Promise<void> {
  const member = await memberNow(cluster, "m1");
  const output = ["stack", "output", "userCertificates", "--json", "--show-secrets"];
  const place = { env: cluster.environment, timeoutSeconds: 60 };
  const { shop } = JSON.parse((await must("pulumi", output, place)).stdout);
  const { root = assert.fail("m1 does not run") } = requireMachine(member);
  writeFileSync(join(root, "root/shop.crt"), shop.certificate);
  writeFileSync(join(root, "root/shop.key"), shop.key, { mode: 0o600 });
  const asShop = `export ETCDCTL_CERT=/root/shop.crt ETCDCTL_KEY=/root/shop.key; ${transact}`;
  const text = `\\nput ${prefix}refused 1\\n\\nget /other\\n\\n`;
  assert.match(await runScript(member, asShop, text), /permission denied/);
}

/** Makes up to 30 updates, until one fails. Returns the acknowledged ones, in their order. */
export async function updateKeys(member: LabMember, prefix: string): Promise<[string, string][]> {
  const lines = (await runScript(member, updateInTurn, prefix)).split("\n").filter(Boolean);
  return lines.map((line) => line.split(" ") as [string, string]);
}

/** The keys and values that one member has under a prefix. */
export async function readKeys(member: LabMember, prefix: string): Promise<Record<string, string>> {
  const { kvs = [] } = JSON.parse(await etcdctl(member, "get", "--prefix", prefix, "-w", "json"));
  const decode = (text: string) => Buffer.from(text, "base64").toString();
  return Object.fromEntries(
    kvs.map(({ key, value }: { key: string; value: string }) => [decode(key), decode(value)]),
  );
}
