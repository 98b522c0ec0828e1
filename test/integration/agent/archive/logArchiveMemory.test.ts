/**
 * Tests that recovery needs no more memory for a longer log, although etcd loads all that it has to
 * apply.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { recoverFromArchive } from "../../../../scripts/agent/archive/replay.ts";
import { scaleDeadline } from "../../../support/deadline.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { generateLongLog, putBackup } from "../../../support/agent/archiveSupport.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

const folder = mkdtempSync(join(tmpdir(), "etcd-journal-memory-"));
const mebibyte = 2 ** 20;
const valueBytes = 2 ** 16;
const perPiece = (4 * mebibyte) / valueBytes;
const pieces = 16;

/**
 * Bytes of memory of the largest process that this one has started, without the pages of its files.
 */
function used(): number {
  const { pid } = process;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
  const sizes = children.map((child) => {
    try {
      const status = readFileSync(`/proc/${child}/status`, "utf8");
      const [, kibibytes = "0"] = /^Name:\tetcd\n[^]*^RssAnon:\s+(\d+)/m.exec(status) ?? [];
      return Number(kibibytes);
    } catch {
      // It has ended meanwhile.
      return 0;
    }
  });
  return 1024 * Math.max(0, ...sizes);
}

const options = { ...beforeRelease, timeout: scaleDeadline(280_000) };

it("a log is applied in portions", options, async (t) => {
  const etcdFolder = await ensureDefaultEtcd();
  const etcd = new EtcdProcesses(folder, etcdFolder);
  const s3 = new FakeS3();
  await s3.start();
  after(async () => {
    await etcd.end();
    await s3.stop();
    rmSync(folder, { recursive: true, force: true });
  });
  const [only] = await etcd.form(["m1"], ["--unsafe-no-fsync"]);
  assert.ok(only !== undefined);
  const backup = await putBackup(etcd, only, 1, s3);
  await etcd.stop(only, "SIGKILL");

  const journal = [...generateLongLog(backup, pieces * perPiece, valueBytes)].map((piece) => {
    s3.objects.set(piece.key, piece.bytes);
    return { ...piece, bytes: piece.bytes.length };
  });
  const logBytes = pieces * perPiece * valueBytes;

  let most = 0;
  const look = setInterval(() => {
    most = Math.max(most, used());
  }, 100);
  const { bucket } = s3;
  const { recovered } = await recoverFromArchive(
    bucket,
    { ...backup, journal },
    backup.rank,
    { folder, etcdFolder, log: () => undefined },
    { portionBytes: 8 * mebibyte },
  ).finally(() => {
    clearInterval(look);
  });
  t.diagnostic(`${most / mebibyte} MiB for a log of ${logBytes / mebibyte} MiB`);
  assert.equal(recovered?.revision, BigInt(backup.revision + pieces * perPiece));
  // In one piece it takes 146 MiB.
  assert.ok(most > 0 && most < 1.5 * logBytes, `${most} bytes`);
});
