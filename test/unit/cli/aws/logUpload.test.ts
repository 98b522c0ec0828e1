/** Tests a member's uploads of its logs, with a scripted journalctl and a bucket that fails. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { parseLogKey } from "../../../../components/contract/stored/memberLogs.ts";
import { getHttpStatus } from "../../../../components/contract/util/httpStatus.ts";
import { buildMachineIdentity } from "../../../support/agent/agentClients.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";

const root = mkdtempSync(join(tmpdir(), "etcd-logs-"));
const position = join(root, "var/cache/etcd-cluster/logs-stored-until");
const s3 = new FakeS3();
const entry = { __REALTIME_TIMESTAMP: "5000", _SYSTEMD_UNIT: "agent-boot.service", MESSAGE: "why" };
let storedUntil = 0;

/** journalctl prints one line of the agent's, and runs `forEtcd` when it is asked for etcd's. */
function scriptJournal(forEtcd: string) {
  const script = `#!/bin/sh\ncase "$*" in *agent-boot*) echo '${JSON.stringify(entry)}';; *) ${forEtcd};; esac\n`;
  writeFileSync(join(root, "journalctl"), script, { mode: 0o755 });
}

function startAgent() {
  const agent = loadAgentAtRoot(root);
  const machine = buildMachineIdentity(agent, "m2", s3.client);
  return {
    tick: async () => agent.tickLogUpload(machine),
    flush: async () => agent.flushLogs(machine),
  };
}

const listUploads = () =>
  [...s3.objects].map(([key, body]) => ({
    ...parseLogKey(key),
    text: gunzipSync(body).toString(),
  }));

before(async () => {
  await s3.start();
  for (const folder of ["var/cache/etcd-cluster", "sys/class/dmi/id"])
    mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, "sys/class/dmi/id/board_asset_tag"), "i-00000001\n");
  process.env["PATH"] = `${root}:/usr/bin:/bin`;
});
beforeEach(() => {
  s3.objects.clear();
  scriptJournal(":");
  rmSync(position, { recursive: true, force: true });
  writeFileSync(position, String((storedUntil = Date.now() - 60_000)));
});
after(async () => {
  await s3.stop();
  rmSync(root, { recursive: true });
});

test("after S3 has failed, the upload is sent again without another read of the journal", async () => {
  const { tick } = startAgent();
  s3.storeIsDown = true;
  await assert.rejects(tick(), (error) => getHttpStatus(error) === 503);
  s3.storeIsDown = false;
  scriptJournal("exit 1");
  await tick();
  const until = Number(readFileSync(position, "utf8"));
  assert.deepEqual(listUploads(), [
    {
      since: storedUntil,
      until,
      instanceId: "i-00000001",
      units: ["agent"],
      text: "5 agent  : why\n",
    },
  ]);
});

test("a restarted agent waits for the minute to end", async () => {
  writeFileSync(position, String((storedUntil = Date.now() - 58_500)));
  await startAgent().tick();
  assert.ok((listUploads()[0]?.until ?? 0) >= storedUntil + 60_000);
});

test("uploads go on if their position cannot be saved", async () => {
  rmSync(position);
  mkdirSync(position);
  const { tick, flush } = startAgent();
  await tick();
  await flush();
  const [first, second] = listUploads();
  assert.equal(second?.since, first?.until ?? NaN);
});

test("a journal that fails is not taken for silence", async () => {
  scriptJournal("exit 1");
  await assert.rejects(startAgent().tick(), { message: "journalctl ended with 1" });
  assert.deepEqual(listUploads(), []);
});

test("the last upload has the agent's lines although etcd's never end, and is made once", async () => {
  scriptJournal("exec sleep 600");
  const { flush } = startAgent();
  await flush();
  await flush();
  assert.match(
    listUploads()
      .map(({ text }) => text)
      .join("|"),
    /^\d+ note the oldest lines were not read in time\n5 agent {2}: why\n$/,
  );
});

test("a silent S3 does not hold up the termination", async () => {
  const agent = loadAgentAtRoot(root);
  const machine = buildMachineIdentity(agent, "m2", s3.client);
  let puts = 0;
  machine.bucket.create = () => new Promise(() => (puts += 1));
  await agent.flushLogs(machine);
  assert.equal(puts, 1);
});
