/** Makes a snapshot file the source of a move. */

import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import type { Access } from "./etcd.ts";

/** Its only socket, a file in a folder of this user's. */
const socket = "client.sock";

/** Seconds for the largest database. */
const timeoutSeconds = 300;

/**
 * Serves a snapshot from a local etcd, without a network, while `use` runs. Needs etcd and etcdutl on PATH.
 * @param auth credentials, if the snapshot has access control on
 */
export async function withSnapshot(
  file: string,
  auth: Pick<Access, "auth">,
  use: (etcd: Access) => Promise<void>,
): Promise<void> {
  if (!existsSync(file)) throw new Error(`${file}: no such file`);
  const folder = mkdtempSync(join(tmpdir(), "etcd-snapshot-"));
  try {
    const restored = await execa(
      "etcdutl",
      ["snapshot", "restore", resolve(file), "--data-dir", join(folder, "data")],
      { reject: false, stdin: "ignore" },
    );
    if (restored.code === "ENOENT") {
      throw new Error(
        "etcdutl is not on this machine's PATH. Install etcd's release, of the snapshot's minor version or a newer one",
      );
    }
    if (restored.exitCode !== 0) {
      const lines = restored.stderr.trim().split("\n");
      throw new Error(`${file} cannot be restored: ${lines.at(-1) ?? "etcdutl failed"}`);
    }
    await serving(folder, async () =>
      use({ endpoints: [`unix:${join(folder, socket)}`], ...auth }),
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function serving(folder: string, use: () => Promise<void>): Promise<void> {
  const child = spawn(
    "etcd",
    [
      "--data-dir",
      "data",
      "--listen-client-urls",
      `unix://${socket}`,
      "--advertise-client-urls",
      "http://127.0.0.1:2379",
      "--listen-peer-urls",
      "unix://peer.sock",
      "--quota-backend-bytes",
      "-1",
      "--unsafe-no-fsync",
      "--log-level",
      "error",
    ],
    { cwd: folder, detached: true, stdio: ["ignore", "ignore", "inherit"] },
  );
  const kill = (): void => {
    child.kill("SIGKILL");
  };
  process.once("exit", kill);
  try {
    const ended = new Promise<never>((_, reject) => {
      child.once("error", reject);
      child.once("exit", (code) => {
        reject(new Error(`the snapshot's etcd ended with ${code ?? "a signal"}`));
      });
    });
    await Promise.race([ended, ready(folder).then(use)]);
  } finally {
    kill();
    process.off("exit", kill);
  }
}

async function ready(folder: string): Promise<void> {
  for (let waited = 0; !existsSync(join(folder, socket)); waited += 0.1) {
    if (waited > timeoutSeconds)
      throw new Error(`the snapshot's etcd does not answer after ${timeoutSeconds} s`);
    await sleep(100);
  }
}
