/** A virtual machine: its disks, its power, and a root shell over SSH with a pinned host key. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { until, waitFor } from "../../../support/poll.ts";
import { cluster, type GuestCloud } from "./cloud.ts";
import { instance, startQemu, type Qemu } from "./qemu.ts";

/** By the host's clock: the most that one step may take under emulation. */
export const stepSeconds = 300;

const sshConfig = `HostName 127.0.0.1
User admin
IdentityFile login-key
IdentitiesOnly yes
UserKnownHostsFile known-hosts
StrictHostKeyChecking yes
KexAlgorithms curve25519-sha256
BatchMode yes
ConnectTimeout 30
ServerAliveInterval 10
ServerAliveCountMax 12
`;

export class Guest {
  readonly folder: string;
  readonly cloud: GuestCloud;
  readonly #userData: string;
  #qemu: Qemu | undefined;

  constructor(folder: string, cloud: GuestCloud, userData: string) {
    this.folder = folder;
    this.cloud = cloud;
    this.#userData = userData;
  }

  /** Creates the disks and the SSH keys. `name` is a member's, or `bastion`. */
  async create(name: string, imageFolder: string): Promise<void> {
    mkdirSync(join(this.folder, "disks"), { recursive: true });
    const run = execa({ cwd: this.folder });
    await run`qemu-img create -f qcow2 -F raw -b ${join(imageFolder, "root.img")} disks/root.qcow2`;
    await run`mkfs.ext4 -q -m 0 -E lazy_itable_init=0 disks/data.img 20G`;
    for (const key of ["login-key", "host-key"])
      await run`ssh-keygen -t ed25519 -N ${""} -f ${key}`;
    this.cloud.parameters.set(`/${cluster.name}/${name}/ssh-host-key`, this.readFile("host-key"));
    writeFileSync(join(this.folder, "known-hosts"), `127.0.0.1 ${this.readFile("host-key.pub")}`);
    writeFileSync(join(this.folder, "ssh-config"), sshConfig);
  }

  /** Reads a file of the guest's folder on the host. */
  readFile(name: string): string {
    return readFileSync(join(this.folder, name), "utf8");
  }

  get monitor(): Qemu {
    return this.#qemu ?? assert.fail("the guest was never started");
  }

  async powerOn(): Promise<void> {
    this.cloud.launch = { userData: this.#userData, publicKey: this.readFile("login-key.pub") };
    writeFileSync(join(this.folder, "console.log"), "", { flag: "a" });
    await this.waitForBootAfter(async () => (this.#qemu = await startQemu(this.folder)));
  }

  async shutDown(): Promise<void> {
    await this.runDetached("systemctl poweroff");
    await until("the guest is off", this.monitor.hasExited, stepSeconds);
  }

  async cutPower(): Promise<void> {
    await this.#qemu?.kill();
  }

  async throttleDisk(
    device: "root" | "data",
    limits: { iops: number; bps: number },
  ): Promise<void> {
    const others = { device, bps_rd: 0, bps_wr: 0, iops_rd: 0, iops_wr: 0 };
    await this.monitor.send("block_set_io_throttle", { ...others, ...limits });
  }

  async reboot(): Promise<void> {
    await this.waitForBootAfter(() => this.runDetached("systemctl reboot"));
  }

  /** Returns once cloud-init has finished another boot, and sshd shows the pinned host key. */
  async waitForBootAfter(cause: () => Promise<unknown>): Promise<void> {
    const { length } = this.readFile("console.log");
    await cause();
    const hasBooted = () =>
      /Reached target .*Cloud-init target/.test(this.readFile("console.log").slice(length));
    await until("cloud-init has finished", hasBooted, stepSeconds, 500);
    await waitFor("a login", 45, () => this.run("true"), 2000);
  }

  /** Runs a script as root, unless the machine that answers is not the guest. */
  async run(script: string): Promise<string> {
    const input = `grep -qx ${instance.id} /sys/class/dmi/id/board_asset_tag\n{\n${script}\n} </dev/null`;
    const ssh = execa({ cwd: this.folder, input });
    return (await ssh`ssh -F ssh-config guest sudo -n sh -e`).stdout;
  }

  /** Runs a command that would break the SSH connection, just after that has closed. */
  async runDetached(command: string): Promise<void> {
    await this.run(`systemd-run --on-active=1 --timer-property=AccuracySec=1ms ${command}`);
  }

  /** Seconds from the kernel's start until a unit last became active, by the guest's clock. */
  async readStartSeconds(unit: string): Promise<number> {
    return Number(await this.run(`systemctl show -P ActiveEnterTimestampMonotonic ${unit}`)) / 1e6;
  }
}
