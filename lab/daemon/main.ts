/**
 * The lab daemon, which runs in the foreground: moto, the AWS API in front of it, the metadata
 * service, and the loop that runs machines for moto's instances. The daemon is ready when
 * LAB_STATE/run/lab.json exists. SIGTERM, SIGINT and POST /_lab/shutdown stop it, which destroys
 * the lab's machines and volumes.
 *
 * ETCD_LAB_RECORDS_ONLY=1 emulates only the API, without machines: it starts in seconds and needs
 * no root. ETCD_LAB_REGION, or else AWS_REGION, names the region whose machines run.
 */

import { appendFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import {
  debianArchiveCacheFolder,
  debianArchiveSocket,
  labApiEndpoint,
  labApiPort,
  labApiSocket,
  imdsSocket,
  daemonReadyFile,
  labStateFolder,
  motoPort,
  labRunFolder,
} from "../paths.ts";
import { ensureMotoInstalled } from "../toolchain/moto.ts";
import type { MachineFaultInjector } from "./controlApi.ts";
import { LabDaemon } from "./lab.ts";
import { FakeMachineBackend, type MachineBackend } from "./machineBackend.ts";

// By default V8 collects the whole heap for each 64 MiB that pass through, which takes most of the
// time of a large download.
setFlagsFromString("--external-memory-accounted-in-global-limit");

mkdirSync(labRunFolder, { recursive: true });
const daemonLogFile = join(labRunFolder, "daemon.log");

function writeDaemonLog(line: string): void {
  const stamped = `${new Date().toISOString()} ${line}\n`;
  appendFileSync(daemonLogFile, stamped);
  process.stdout.write(stamped);
}

/** Imports the code that runs machines lazily, because an API-only lab does not need it. */
async function loadMachineBackend(): Promise<{
  reality: MachineBackend;
  faults: MachineFaultInjector;
}> {
  const { ensureMachineImage } = await import("../image/image.ts");
  const { joinDaemonCgroup } = await import("../machines/clean.ts");
  const { LabReconciler } = await import("../machines/reconcile.ts");
  joinDaemonCgroup();
  const image = await ensureMachineImage({ log: writeDaemonLog });
  const places = {
    state: labStateFolder,
    image,
    frontSocket: labApiSocket,
    imdsSocket,
    archiveSocket: debianArchiveSocket,
  };
  const reconciler = new LabReconciler(places, writeDaemonLog);
  const faults: MachineFaultInjector = {
    kill: (id) => reconciler.kill(id),
    drop: (name, drops) => reconciler.drop(name, drops),
  };
  return { reality: reconciler, faults };
}

const isApiOnlyLab = process.env["ETCD_LAB_RECORDS_ONLY"] === "1";
const motoPythonPath = process.env["ETCD_LAB_MOTO_PYTHON"];
const startedAt = new Date();

let requestShutdown: (shutdownReason: string) => void = () => undefined;
const shutdownRequested = new Promise<string>((resolve) => {
  requestShutdown = resolve;
});
for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.on(signal, () => {
    requestShutdown(signal);
  });
}

// An unexpected error shuts the whole lab down, because half a lab would be misleading.
process.on("uncaughtException", (error) => {
  writeDaemonLog(`uncaught: ${error.stack ?? error.message}`);
  // If startup fails, nothing awaits the shutdown, so the exit code has to be set here.
  process.exitCode = 1;
  requestShutdown("an uncaught fault");
});

rmSync(daemonReadyFile, { force: true });
const { reality: backend, faults } = isApiOnlyLab
  ? { reality: new FakeMachineBackend(), faults: undefined }
  : await loadMachineBackend();
const labDaemon = await LabDaemon.start({
  region: process.env["ETCD_LAB_REGION"] ?? process.env["AWS_REGION"] ?? "eu-central-1",
  frontPort: labApiPort,
  motoPort,
  runFolder: labRunFolder,
  python:
    motoPythonPath === undefined
      ? { site: await ensureMotoInstalled(writeDaemonLog) }
      : { interpreter: motoPythonPath },
  backend,
  ...(isApiOnlyLab
    ? {}
    : {
        sockets: { front: labApiSocket, imds: imdsSocket },
        archive: { socket: debianArchiveSocket, folder: debianArchiveCacheFolder },
      }),
  ...(faults === undefined ? {} : { faults }),
  log: writeDaemonLog,
  onShutdown: requestShutdown,
});

const readyFileContent = {
  pid: process.pid,
  motoPid: labDaemon.motoPid,
  startedAt: startedAt.toISOString(),
  readyAfterMs: Date.now() - startedAt.getTime(),
  endpoint: labApiEndpoint,
  recordsOnly: isApiOnlyLab,
};
// Write lab.json atomically, so that other commands never read it half-written.
writeFileSync(`${daemonReadyFile}.new`, `${JSON.stringify(readyFileContent, undefined, 2)}\n`);
renameSync(`${daemonReadyFile}.new`, daemonReadyFile);
writeDaemonLog(`ready at ${labApiEndpoint} after ${readyFileContent.readyAfterMs} ms`);

const shutdownReason = await shutdownRequested;
writeDaemonLog(`ending: ${shutdownReason}`);
await labDaemon.stop();
await backend.destroyAll();
// Remove lab.json last: other commands take its absence to mean that the lab is down.
rmSync(daemonReadyFile, { force: true });
writeDaemonLog("ended");
process.exit(["SIGTERM", "SIGINT", "shutdownRequest"].includes(shutdownReason) ? 0 : 1);
