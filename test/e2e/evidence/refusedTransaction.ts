/** A transaction that etcd refuses, and the updates that follow it, all with plain etcdctl on m1. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { requireMachine, type LabMember } from "../../../lab/cli/fault/members.ts";
import { runOnMember } from "../../../lab/cli/fault/processes.ts";
import { readPage } from "../../support/markdown.ts";
import type { Cluster } from "../faults/harness/cluster.ts";
import { etcdctl, memberNow } from "../faults/harness/machine.ts";
import { must, repository } from "../lab/support.ts";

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

/** Puts five keys under a prefix, and compacts. Returns the compacted revision. */
export async function putFiveKeys(member: LabMember, prefix: string): Promise<number> {
  for (const key of [0, 1, 2, 3, 4]) await etcdctl(member, "put", `${prefix}${key}`, "0");
  return compactNow(member);
}

export async function compactNow(member: LabMember): Promise<number> {
  const revision = await readRevision(member);
  await etcdctl(member, "compact", String(revision));
  return revision;
}

export async function readRevision(member: LabMember): Promise<number> {
  const json = await etcdctl(member, "get", "none", "-w", "json");
  return (JSON.parse(json) as { header: { revision: number } }).header.revision;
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
  const { shop } = JSON.parse((await must("pulumi", output, place)).stdout) as {
    shop: { certificate: string; key: string };
  };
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
  const lines = parsePuts(await etcdctl(member, "get", "--prefix", prefix, "-w", "fields"));
  return Object.fromEntries(lines.map((line) => line.split(" ") as [string, string]));
}

/** The puts among the lines of `etcdctl -w fields`, each as its key and its value. */
function parsePuts(fields: string): string[] {
  const puts = fields.matchAll(/"Key" : "(.*?)".*?"Value" : "(.*?)"/gs);
  return [...puts].map(([, key, value]) => `${key} ${value}`);
}

/** The puts that a member has applied under a prefix since a revision. */
export async function listAppliedPuts(
  member: LabMember,
  prefix: string,
  after: number,
): Promise<string[]> {
  const watch = 'timeout 10 etcdctl watch --prefix "$1" --rev "$2" -w fields || true';
  return parsePuts(await runScript(member, watch, prefix, String(after + 1)));
}

/** Follows the runbook in a set-aside folder, and returns the puts that only that copy has. */
export async function findMissingPuts(
  member: LabMember,
  folder: string,
  prefix: string,
): Promise<string[]> {
  const [start = "", , compareWrites = ""] = readPage(repository, "docs/runbooks/members.md")
    .blocks.filter(({ comment }) => comment?.endsWith("divergedCopy.test.ts"))
    .map(({ text }) => text);
  // The runbook's commands are for a login, which has none of these variables.
  const login = `unset \${!ETCDCTL_*}; cd "$1"; trap 'kill $server; wait' EXIT`;
  const script = [login, start.replace("prefix= ", "prefix=$2 "), compareWrites].join("\n");
  return parsePuts(await runScript(member, script, folder, prefix));
}
