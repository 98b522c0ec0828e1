/**
 * Measures `history` and `get --at` over an hour of log, at `RATES=100,1000` writes a second: first
 * as if that hour were compacted everywhere, and then with a backup that still has its revisions.
 * `RUNS=3` repeats `history`, and `MINUTES=5` shortens the log.
 */

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { buildSync } from "esbuild";
import { lowPriorityNodeOption } from "../../../components/contract/api/agentApi.ts";
import { encodeWalFrame } from "../../../scripts/agent/adapters/datadir/wal/frame.ts";
import { encodeVarintFields } from "../../../scripts/agent/adapters/datadir/wal/wireFormat.ts";
import { recoverFromArchive } from "../../../scripts/agent/archive/replay.ts";
import { buildArchiveKey } from "../../../scripts/agent/cluster/archiveKey.ts";
import type { BackupInfo } from "../../../scripts/agent/cluster/backupKey.ts";
import { buildLeaderReportKey } from "../../../scripts/agent/cluster/leaderReports.ts";
import { putBackup, putBackupFile, puts } from "../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../support/agent/fakeS3.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import type { Question, Reading } from "./harness/reader.ts";

const hour = 60 * Number(process.env["MINUTES"] || 60);
const runs = Number(process.env["RUNS"] || 1);

function putLogObject(
  s3: FakeS3,
  rank: BackupInfo["rank"],
  first: number,
  committedAt: number,
  bytes: Buffer,
) {
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  const object = { member: "m1", first, rank, committedAt, sha256, isRecent: true };
  s3.objects.set(buildArchiveKey(object), bytes);
}

/** One object a second, with puts of 100 bytes to a thousand keys. */
function putHour(s3: FakeS3, { rank, takenAt }: BackupInfo, rate: number): void {
  const { generation, term } = rank;
  s3.objects.set(
    buildLeaderReportKey({ member: "m1", generation, term, leader: "m1" }),
    Buffer.of(),
  );
  for (let second = 0; second < hour; second += 1) {
    const first = rank.index + 1 + second * rate;
    const bytes = puts(term, first, rate, Buffer.alloc(100, String(second)));
    putLogObject(
      s3,
      { ...rank, index: first + rate - 1 },
      first,
      takenAt + 1000 * (second + 2),
      bytes,
    );
  }
}

/** Has etcd apply the hour, and stores its database as the next backup. */
async function putNextBackup(s3: FakeS3, backup: BackupInfo, folder: string, etcdFolder: string) {
  const { bucket } = s3;
  const workDir = { folder, etcdFolder, log: () => undefined };
  const { recovered, end } = await recoverFromArchive(bucket, backup, backup.rank, workDir);
  const takenAt = backup.takenAt + 1000 * (hour + 2);
  const { rank } = await putBackupFile(
    recovered?.file ?? "",
    { member: "m1", generation: 1, takenAt },
    s3,
  );
  // The replaying etcd has added entries of its own, which the log needs too.
  for (let index = end.index + 1; index <= rank.index; index += 1) {
    const entry = encodeVarintFields(0n, BigInt(rank.term), BigInt(index));
    putLogObject(s3, { ...rank, index }, index, takenAt, encodeWalFrame(2, entry, 0).bytes);
  }
}

async function ask(question: Question): Promise<Reading> {
  const reader = fork(join(import.meta.dirname, "harness", "reader.ts"), {
    execArgv: [lowPriorityNodeOption],
  });
  try {
    reader.send(question);
    const [reading] = (await Promise.race([once(reader, "message"), once(reader, "exit")])) as [
      Reading,
    ];
    return reading;
  } finally {
    reader.kill("SIGKILL");
  }
}

for (const rate of (process.env["RATES"] ?? "100,1000").split(",").map(Number)) {
  it(`an hour at ${rate} writes a second`, { timeout: 3_600_000 }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-history-"));
    const etcdFolder = await ensureDefaultEtcd();
    const etcd = new EtcdProcesses(join(folder, "before"), etcdFolder);
    const s3 = new FakeS3();
    await s3.start();
    t.after(async () => {
      await etcd.end();
      await s3.stop();
      rmSync(folder, { recursive: true, force: true });
    });
    const backup = await putBackup(etcd, (await etcd.form(["m1"]))[0] ?? assert.fail(), 1, s3);
    await etcd.end();
    putHour(s3, backup, rate);
    const library = join(folder, "library.cjs");
    const contents = [
      "adapters/aws/s3",
      "adapters/os/heap",
      "history/keyChanges",
      "history/pastKeys",
    ]
      .map((name) => `export * from "./scripts/agent/${name}";`)
      .join("\n");
    const stdin = { contents, resolveDir: join(import.meta.dirname, "..", "..", "..") };
    // The etcd client reads files beside itself.
    const etcd3 = createRequire(import.meta.url).resolve("etcd3");
    const apart = { alias: { etcd3 }, external: [etcd3] };
    buildSync({ stdin, bundle: true, platform: "node", outfile: library, ...apart });
    const measured = async (title: string, request: Question["request"]): Promise<unknown> => {
      const { answer, seconds, agentMiB, etcdMiB } = await ask({
        library,
        request,
        endpoint: s3.endpoint,
        folder,
        etcdFolder,
      });
      console.log(
        `${title}: ${seconds.toFixed(1)} s; agent ${agentMiB.toFixed(0)} MiB, etcd ${etcdMiB.toFixed(0)} MiB`,
      );
      assert.ok(agentMiB <= 300);
      return answer;
    };
    const since = backup.takenAt + 1000;
    const answers: object[] = [];
    for (const kind of ["compacted", "not compacted"]) {
      if (kind === "not compacted") await putNextBackup(s3, backup, folder, etcdFolder);
      for (let run = 0; run < runs; run += 1) {
        const request = { since, prefix: "", values: false };
        const history = await measured(`history, ${kind}`, request);
        const { changes, omitted, missing } = history as Record<string, object>;
        assert.deepEqual([omitted, missing], [hour * rate - 20_000, []]);
        answers.push({ changes });
        assert.deepEqual({ changes }, answers[0]);
      }
      const past = await measured(`get, ${kind}`, {
        prefix: "key-",
        moment: { at: since + 1000 * hour },
      });
      const { revision, keys } = past as { revision: number; keys: object[] };
      assert.deepEqual([revision, keys.length], [backup.revision + hour * rate, 1000]);
    }
  });
}
