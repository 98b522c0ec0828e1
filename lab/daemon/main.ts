/**
 * The lab's one long process, in the foreground: moto, the AWS API in front of it, the metadata service, and the loop that turns records into
 * machines. It is ready when LAB_STATE/run/lab.json exists. SIGTERM, SIGINT and POST /_lab/shutdown end it; ending it ends the lab, machines and
 * volumes included.
 *
 * ETCD_LAB_RECORDS_ONLY=1 leaves the machines out: everything that only calls the API can be tried in seconds, without root. ETCD_LAB_REGION, or else
 * AWS_REGION, names the region whose machines become real.
 */

import { appendFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  archiveFolder,
  archiveSocket,
  frontEndpoint,
  frontPort,
  frontSocket,
  imdsSocket,
  labFile,
  labState,
  motoPort,
  runFolder,
} from "../paths.ts";
import { ensureMoto } from "../toolchain/moto.ts";
import type { MachineFaults } from "./control.ts";
import { Lab } from "./lab.ts";
import { PaperReality, type Reality } from "./reality.ts";

mkdirSync(runFolder, { recursive: true });
const logFile = join(runFolder, "daemon.log");

function log(line: string): void {
  const stamped = `${new Date().toISOString()} ${line}\n`;
  appendFileSync(logFile, stamped);
  process.stdout.write(stamped);
}

/** The code that runs machines; loaded only if the lab has any. */
async function machines(): Promise<{ reality: Reality; faults: MachineFaults }> {
  const { ensureImage } = await import("../image/image.ts");
  const { joinLab } = await import("../machines/clean.ts");
  const { Reconciler } = await import("../machines/reconcile.ts");
  joinLab();
  const image = await ensureImage({ log });
  const places = { state: labState, image, frontSocket, imdsSocket, archiveSocket };
  const reconciler = new Reconciler(places, log);
  const faults: MachineFaults = {
    kill: (id) => reconciler.kill(id),
    drop: (name, drops) => reconciler.drop(name, drops),
  };
  return { reality: reconciler, faults };
}

const recordsOnly = process.env["ETCD_LAB_RECORDS_ONLY"] === "1";
const interpreter = process.env["ETCD_LAB_MOTO_PYTHON"];
const startedAt = new Date();

let ask: (reason: string) => void = () => undefined;
const ended = new Promise<string>((resolve) => {
  ask = resolve;
});
for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.on(signal, () => {
    ask(signal);
  });
}

// An unexpected error shuts the whole lab down, because half a lab would be misleading.
process.on("uncaughtException", (error) => {
  log(`uncaught: ${error.stack ?? error.message}`);
  // If starting fails, nothing waits for the shutdown, so the process exits by itself, with an error.
  process.exitCode = 1;
  ask("an uncaught fault");
});

rmSync(labFile, { force: true });
const { reality, faults } = recordsOnly
  ? { reality: new PaperReality(), faults: undefined }
  : await machines();
const lab = await Lab.start({
  region: process.env["ETCD_LAB_REGION"] ?? process.env["AWS_REGION"] ?? "eu-central-1",
  frontPort,
  motoPort,
  runFolder,
  python: interpreter === undefined ? { site: await ensureMoto(log) } : { interpreter },
  reality,
  ...(recordsOnly
    ? {}
    : {
        sockets: { front: frontSocket, imds: imdsSocket },
        archive: { socket: archiveSocket, folder: archiveFolder },
      }),
  ...(faults === undefined ? {} : { faults }),
  log,
  ended: ask,
});

const ready = {
  pid: process.pid,
  motoPid: lab.motoPid,
  startedAt: startedAt.toISOString(),
  readyAfterMs: Date.now() - startedAt.getTime(),
  endpoint: frontEndpoint,
  recordsOnly,
};
// Written atomically, so that it is never read half-written.
writeFileSync(`${labFile}.new`, `${JSON.stringify(ready, undefined, 2)}\n`);
renameSync(`${labFile}.new`, labFile);
log(`ready at ${frontEndpoint} after ${ready.readyAfterMs} ms`);

const reason = await ended;
log(`ending: ${reason}`);
await lab.stop();
await reality.destroyAll();
// Removed last, because other commands take this file's removal for the lab's end.
rmSync(labFile, { force: true });
log("ended");
process.exit(["SIGTERM", "SIGINT", "asked to"].includes(reason) ? 0 : 1);
