/**
 * Runs scripts/machine/logins.py, and lets a real sshd judge the result. Each test has a machine of
 * its own: namespaces with a private /etc, /home, process table and network. Needs root.
 */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { agentBinaryPath } from "../../../components/contract/names/machinePaths.ts";
import { scaleDeadline } from "../../support/deadline.ts";

/** sudo only prints its arguments, and systemctl only reloads sshd. */
const setup = String.raw`
set -eu
ip link set lo up
cp -a /etc etc && mount --bind etc /etc
for folder in /home /run /usr/local/bin /var/log /etc/ssh/sshd_config.d; do mount -t tmpfs -o mode=755 none $folder; done
mkdir -p /run/sshd /etc/sudoers.d /etc/systemd/system
printf '#!/bin/sh\necho "sudo $*"\n' > /usr/local/bin/sudo
printf '#!/bin/sh\n[ $1 != reload ] || kill -HUP $(cat /run/sshd.pid)\n' > /usr/local/bin/systemctl
chmod 755 /usr/local/bin/*
PATH=/usr/local/bin:/usr/sbin:/usr/bin
for key in host old new alice bob; do ssh-keygen -q -t ed25519 -N '' -C '' -f $key; done
public() { cut -d ' ' -f 1,2 $1.pub; }
id admin > /dev/null 2>&1 || useradd --no-user-group --password='*' admin
install -D -o admin old.pub ~admin/.ssh/authorized_keys
printf 'Include /etc/ssh/sshd_config.d/*.conf\nHostKey %s/host\nPort 22\nPort 2379\n' $PWD > sshd.conf
/usr/sbin/sshd -f $PWD/sshd.conf -E $PWD/sshd.log
await() { for _ in $(seq ${scaleDeadline(300)}); do "$@" > /dev/null 2>&1 && return; sleep 0.1; done; return 1; }
as() {
  login=$1 key=$2; shift 2
  ssh -F none -i $key -l $login -o IdentitiesOnly=yes -o IdentityAgent=none -o BatchMode=yes \
    -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ExitOnForwardFailure=yes \
    -o KexAlgorithms=curve25519-sha256 -o LogLevel=QUIET 127.0.0.1 "$@" < /dev/null
}
try() { label=$1; shift; code=0; out=$("$@" 2> /dev/null) || code=$?; echo "$label: $code" $out; }
operator() { printf '"op-%s": {"role": "%s", "sshPublicKey": "%s"}' $1 $2 "$(public $1)"; }
# Opens a connection that stays; it leaves the file "ended" when it is closed.
hold() { rm -f held ended; (as "$@" 'echo in; sleep 600' > held || touch ended) & await test -s held; }
await as admin old true
`;

function runOnMachine(scenario: string): string[] {
  const cwd = mkdtempSync(join(tmpdir(), "etcd-cluster-logins-"));
  const script = join(import.meta.dirname, "../../../scripts/machine/logins.py");
  const namespaces = ["--mount", "--net", "--pid", "--mount-proc", "--kill-child"];
  try {
    const ran = spawnSync("unshare", [...namespaces, "bash", "-c", setup + scenario], {
      cwd,
      env: { ...process.env, LOGINS: script },
      encoding: "utf8",
      timeout: scaleDeadline(180_000),
      killSignal: "SIGKILL",
    });
    assert.equal(ran.status, 0, ran.stdout + ran.stderr);
    return ran.stdout.trim().split("\n");
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

void test("a member: roles, removal, and a new key for Pulumi", () => {
  const lines = runOnMachine(String.raw`
apply() { python3 $LOGINS "{\"pulumiKey\": \"$(public $1)\", \"operators\": {$2}}"; await as admin $1 true; }
apply old "$(operator alice admin), $(operator bob viewer)"
await as op-bob bob true
try 'admin' as op-alice alice id -gn
try 'viewer' as op-bob bob 'id; id'
try 'viewer, shell' as op-bob bob -T
try 'viewer, tunnel' as op-bob bob -W 127.0.0.1:2379
try 'viewer, as another' as op-alice bob true
try 'admin, as Pulumi' as admin alice true
manager=/etc/systemd/system/user@$(id -u op-bob).service
try 'user manager' readlink $manager
try 'named in the log' grep -q 'Accepted publickey for op-alice' sshd.log
hold op-alice alice
apply old "$(operator alice admin)"
try 'removed' as op-bob bob true
try 'mask left' test -L $manager
try 'others stay connected' test ! -e ended
apply old "$(operator alice viewer)"
try 'demoted, connection ends' await test -e ended
try 'demoted' as op-alice alice id
hold admin old
apply new ""
try 'old key, connection ends' await test -e ended
try 'old key' as admin old true
try 'accounts left' grep -c ^op- /etc/passwd
`);
  assert.deepEqual(lines, [
    "admin: 0 etcd-admin",
    "viewer: 0 sudo -n /usr/local/bin/etcd-agent view id; id",
    "viewer, shell: 0 sudo -n /usr/local/bin/etcd-agent view",
    "viewer, tunnel: 255",
    "viewer, as another: 255",
    "admin, as Pulumi: 255",
    "user manager: 0 /dev/null",
    "named in the log: 0",
    "removed: 255",
    "mask left: 1",
    "others stay connected: 0",
    "demoted, connection ends: 0",
    "demoted: 0 sudo -n /usr/local/bin/etcd-agent view id",
    "old key, connection ends: 0",
    "old key: 255",
    "accounts left: 1 0",
  ]);
});

void test("sudo allows a viewer only the agent's `view`", () => {
  const lines = runOnMachine(String.raw`
python3 $LOGINS "{\"operators\": {$(operator bob viewer)}}"
grep viewer /etc/sudoers.d/etcd-cluster-operators
`);
  assert.deepEqual(lines, [`%etcd-viewer ALL=(root) NOPASSWD: ${agentBinaryPath} view *`]);
});

void test("the bastion: a viewer reaches only the members' SSH port, until removed", () => {
  const lines = runOnMachine(String.raw`
apply() { python3 $LOGINS "{\"members\": [\"127.0.0.2\"], \"operators\": {$1}}"; await as admin old true; }
greeting() { as "$@" | cut -c 1-7; }
apply "$(operator alice admin), $(operator bob viewer)"
await as op-bob bob true
try 'jump' greeting op-bob bob -W 127.0.0.2:22
try 'command' as op-bob bob id
try 'client port' as op-bob bob -W 127.0.0.2:2379
try 'another host' as op-bob bob -W 127.0.0.3:22
try 'listener' as op-bob bob -R 5000:127.0.0.1:22 true
try 'admin, client port' greeting op-alice alice -W 127.0.0.2:2379
(as op-bob bob -N -L 5001:127.0.0.2:22 || touch ended) &
await ssh-keyscan -t ed25519 -p 5001 127.0.0.1
apply ""
try 'removed, tunnel ends' await test -e ended
`);
  assert.deepEqual(lines, [
    "jump: 0 SSH-2.0",
    "command: 77",
    "client port: 255",
    "another host: 255",
    "listener: 255",
    "admin, client port: 0 SSH-2.0",
    "removed, tunnel ends: 0",
  ]);
});

void test("the bastion blocks no address for refused keys, if its sshd has that option", () => {
  const lines = runOnMachine(String.raw`
apply() { python3 $LOGINS "{\"members\": [\"127.0.0.2\"], \"operators\": {$1}}" 2>&1; }
apply ""
await as admin old true
for _ in 1 2 3 4 5 6; do as admin new true || true; done
try 'after refused keys' as admin old true
# The host has only one version of sshd, so true and false stand in for a new and an old one.
printf '#!/bin/sh\n[ $1 != reload ] || echo reloaded\n' > /usr/local/bin/systemctl
ln -s /usr/bin/true /usr/local/bin/sshd
try 'new sshd' apply ""
try 'new sshd, operators' apply "$(operator alice admin)"
try 'setting' grep -rh Penalties /etc/ssh/sshd_config.d
ln -sf /usr/bin/false /usr/local/bin/sshd
rm /etc/ssh/sshd_config.d/*
try 'old sshd' apply ""
try 'setting' grep -rh Penalties /etc/ssh/sshd_config.d
`);
  assert.deepEqual(lines, [
    "after refused keys: 0",
    "new sshd: 0 reloaded",
    "new sshd, operators: 0 reloaded",
    "setting: 0 PerSourcePenalties no",
    "old sshd: 0 reloaded",
    "setting: 1",
  ]);
});

for (const [machine, document] of Object.entries({
  "a member": `{"operators": {}}`,
  "the bastion": `{"operators": {}, "members": []}`,
})) {
  void test(`${machine} stops offering SHA-1 MACs, and keeps its connections`, () => {
    const lines = runOnMachine(String.raw`
with_mac() { as admin old -c aes128-ctr -m $1 true; }
try 'before' with_mac hmac-sha1
hold admin old
python3 $LOGINS '${document}'
await grep -q 'Received SIGHUP' sshd.log
await as admin old true
for mac in hmac-sha1 hmac-sha1-etm@openssh.com hmac-sha2-256; do try $mac with_mac $mac; done
try 'still connected' test ! -e ended
`);
    assert.deepEqual(lines, [
      "before: 0",
      "hmac-sha1: 255",
      "hmac-sha1-etm@openssh.com: 255",
      "hmac-sha2-256: 0",
      "still connected: 0",
    ]);
  });
}

void test("a machine's own list of MACs is not widened", () => {
  const lines = runOnMachine(String.raw`
# The host's sshd may be too old for -G.
printf '#!/bin/sh\nexec /usr/sbin/sshd -T -f %s/sshd.conf\n' $PWD > /usr/local/bin/sshd
chmod 755 /usr/local/bin/sshd
echo 'MACs hmac-sha2-512' >> sshd.conf
python3 $LOGINS '{"operators": {}}'
sshd | grep ^macs
`);
  assert.deepEqual(lines, ["macs hmac-sha2-512"]);
});
