/** Runs a QEMU machine that looks like a Nitro instance with gp3 volumes. */

import assert from "node:assert/strict";
import { execa } from "execa";

export const instance = {
  id: "i-0123456789abcdef0",
  type: "t3.micro",
  memoryMiB: 1024,
  address: "10.9.0.10",
  mac: "06:aa:00:00:00:10",
  volumeId: "vol-0123456789abcdef1",
} as const;

/** Outside the guest's subnet, so that QEMU passes connections on to the host. */
export const peerAddresses = ["10.9.1.11", "10.9.1.12"] as const;

export const gp3Limits = { iops: 3000, bps: 125 * 2 ** 20 } as const;

export const stalledLimits = { iops: 0, bps: 1 } as const;

/**
 * Under emulation the guest's clock advances by a nanosecond for each instruction, so that the
 * deadlines of systemd and the agent hold on a slow or busy host. KVM is not used: inside a virtual
 * machine, /dev/kvm can exist without being able to boot the guest.
 */
const accelerator = [
  "-accel",
  "tcg,tb-size=1024",
  "-cpu",
  "Westmere",
  "-icount",
  "shift=0,sleep=on",
];

function listQemuArguments(): string[] {
  const uuid = "ec200000-0000-4000-8000-000000000001";
  const drive = `if=none,cache=unsafe,throttling.iops-total=${gp3Limits.iops},throttling.bps-total=${gp3Limits.bps}`;
  const ports = [22, 2379, 2382].map((port) => `hostfwd=tcp:127.0.0.1:${port}-:${port}`).join();
  return [
    accelerator,
    ["-m", String(instance.memoryMiB), "-nodefaults", "-display", "none", "-qmp", "stdio"],
    ["-chardev", "file,id=console,path=console.log,append=on", "-serial", "chardev:console"],
    ["-smbios", `type=1,manufacturer=Amazon EC2,serial=${uuid},uuid=${uuid}`],
    ["-smbios", `type=2,manufacturer=Amazon EC2,asset=${instance.id}`],
    ["-drive", `id=root,file=disks/root.qcow2,format=qcow2,${drive}`],
    ["-device", "nvme,drive=root,serial=vol0,addr=4,bootindex=1"],
    ["-drive", `id=data,file=disks/data.img,format=raw,${drive}`],
    ["-device", `nvme,drive=data,serial=${instance.volumeId.replace("-", "")},addr=1f`],
    ["-netdev", `user,id=net,net=10.9.0.0/24,dhcpstart=${instance.address},${ports}`],
    ["-device", `virtio-net-pci,netdev=net,mac=${instance.mac},addr=5,romfile=`],
  ].flat();
}

export interface Qemu {
  /** Sends a command to QEMU's monitor. */
  readonly send: (command: string, args?: object) => Promise<void>;
  readonly hasExited: () => boolean;
  readonly kill: () => Promise<void>;
}

/** Starts QEMU on the disks in `folder`/disks. Loopback leads to SSH, etcd and the heartbeats. */
export async function startQemu(folder: string): Promise<Qemu> {
  // QEMU ends with this process, even if that is killed.
  const args = ["--pdeathsig=KILL", "qemu-system-x86_64", ...listQemuArguments()];
  const child = execa("setpriv", args, { cwd: folder, reject: false });
  const lines = child.iterable();
  let hasExited = false;
  const exit = child.finally(() => (hasExited = true));
  const send = async (execute: string, args = {}): Promise<void> => {
    child.stdin.write(`${JSON.stringify({ execute, arguments: args })}\n`);
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      const reply = JSON.parse(line.value) as object;
      assert.ok(!("error" in reply), `${execute}: ${line.value}`);
      if ("return" in reply) return;
    }
    assert.fail(`QEMU has exited: ${(await exit).stderr}`);
  };
  await send("qmp_capabilities");
  return {
    send,
    hasExited: () => hasExited,
    kill: async () => {
      child.kill("SIGKILL");
      await exit;
    },
  };
}
