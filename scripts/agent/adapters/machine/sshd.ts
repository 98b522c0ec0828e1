/** Starts the machine's SSH server. */

import { appendFile, constants, rename, rm } from "node:fs/promises";

import type { AwsClients } from "../aws/clients.ts";
import { secret } from "../aws/parameterStore.ts";
import { readIfThere, writeDurably } from "../os/files.ts";
import { say } from "../os/log.ts";
import { must, run } from "../os/process.ts";

const hostKeyFile = "/etc/ssh/ssh_host_ed25519_key";

/**
 * MaxStartups: a `pulumi up` of seven members and a few people connect at once, and by default sshd rejects the eleventh connection that
 * has not logged in yet. ClientAlive: EC2 may drop a connection that is silent for 350 s. PerSourcePenalties: all connections come from the
 * bastion's address, and the check whether sshd is up, which leaves without logging in, would lock out the commands that follow. The
 * security group admits only the bastion.
 */
const sshdSettings = `HostKey ${hostKeyFile}
PermitRootLogin no
PasswordAuthentication no
KbdInteractiveAuthentication no
AllowAgentForwarding no
AllowTcpForwarding no
X11Forwarding no
MaxStartups 100
ClientAliveInterval 60
ClientAliveCountMax 10
PerSourcePenalties no
`;

/**
 * Installs the SSH host key from Pulumi, and only then starts sshd: clients have pinned that key, and would take a machine with another one
 * for an intruder.
 */
export async function openSsh(clients: AwsClients, parameter: string): Promise<void> {
  const key = await secret(clients, parameter);
  const fresh = (await readIfThere(hostKeyFile)) !== key;
  if (fresh) {
    const beside = `${hostKeyFile}.etcd-cluster`;
    await writeDurably(beside, key);
    try {
      const publicKey = await must("ssh-keygen", ["-y", "-P", "", "-f", beside]);
      await writeDurably(`${hostKeyFile}.pub`, publicKey, { mode: 0o644 });
      await rename(beside, hostKeyFile);
    } finally {
      await rm(beside, { force: true });
    }
  }
  await writeDurably("/etc/ssh/sshd_config.d/10-etcd-cluster.conf", sshdSettings, { mode: 0o644 });
  await must("systemctl", ["unmask", "--runtime", "ssh.service", "ssh.socket"]);
  const runs = (await run("systemctl", ["is-active", "--quiet", "ssh.service"])).code === 0;
  if (!runs || fresh) {
    await must("systemctl", ["reload-or-restart", "ssh.service"]);
  }
}

/** Logs why sshd does not run yet, also on the machine's console, which `etcd-cluster status` reads through EC2. boot.sh has the same prefix. */
export async function sayOnConsole(message: string): Promise<void> {
  say(message);
  const line = `== boot: ${message.replaceAll("\n", " ")}\n`;
  await appendFile("/dev/console", line, { flag: constants.O_WRONLY | constants.O_NOCTTY }).catch(
    () => undefined,
  );
}
