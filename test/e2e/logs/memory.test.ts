/** Tests the memory of `logs` over a day of full uploads. It needs no lab. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { execa } from "execa";
import { buildLogKey, maxLogUploadBytes } from "../../../components/contract/stored/memberLogs.ts";
import { shippedCommand } from "../../support/shippedCommand.ts";
import { currentMachine, startShellWithBucket } from "../../unit/cli/shellWithBucket.ts";

const maxMiB = 300;
const uploads = 24 * 60 - 5;
const printPeak =
  'data:text/javascript,import fs from "fs";process.on("exit",()=>console.error(fs.readFileSync("/proc/self/status","utf8")))';

test(`\`logs --since 24h\` stays under ${maxMiB} MiB`, async (t) => {
  const shell = await startShellWithBucket();
  t.after(() => {
    shell.stop();
  });
  shell.reset();
  shell.program("ssh", "exit 255");
  const warning = `etcd host etcd[7]: {"level":"warn","msg":"took ✓ too long","key":"${"k".repeat(200)}"}\n`;
  const linesEach = Math.floor(maxLogUploadBytes / (Buffer.byteLength(warning) + 14));
  const now = Date.now();
  for (let minute = 0; minute < uploads; minute += 1) {
    const [since, until] = [now - 60_000 * (minute + 1), now - 60_000 * minute];
    const key = buildLogKey("m1", { since, until, instanceId: currentMachine, units: ["etcd"] });
    shell.stored.set(key, gzipSync(`${since} ${warning}`.repeat(linesEach), { level: 1 }));
  }
  for (const [lines, expected] of [
    ["300", 300],
    ["all", uploads * linesEach],
  ] as const) {
    const words = [
      "--import",
      printPeak,
      shippedCommand,
      "logs",
      "m1",
      "--since",
      "24h",
      "-n",
      lines,
    ];
    const command = execa(process.execPath, words, {
      env: shell.variables,
      extendEnv: false,
      buffer: { stdout: false },
    });
    const { stdout: count } = await command.pipe("grep", ["-c", "^2"]);
    const { stderr, durationMs } = await command;
    const mebibytes = Number(/^VmHWM:\s+(\d+) kB$/m.exec(stderr)?.[1]) / 1024;
    t.diagnostic(
      `--lines ${lines}: ${mebibytes.toFixed(0)} MiB, ${(durationMs / 1000).toFixed(0)} s`,
    );
    assert.equal(Number(count), expected);
    assert.ok(mebibytes < maxMiB, `${mebibytes} MiB`);
  }
});
