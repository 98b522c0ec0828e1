/** Tests that `history` has the newest changes on a follower that is behind when it is asked. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { defaultEtcdVersion } from "../../../../components/contract/limits/etcdVersions.ts";
import { buildLeaderReportKey } from "../../../../scripts/agent/cluster/leaderReports.ts";
import { setUpArchiveCluster } from "../../../support/agent/archiveCluster.ts";
import {
  queryStatusWithRetry,
  waitUntilAfterBackup,
} from "../../../support/agent/archiveSupport.ts";
import { createPeriodReader } from "../../../support/agent/periodReader.ts";
import { createTestCa } from "../../../support/agent/testCertificates.ts";
import { allocateAddress, allocateRoster } from "../../../support/etcd/addresses.ts";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import { prepareTlsListener } from "../../../support/etcd/tlsFlags.ts";

const etcdFolder = await ensureDefaultEtcd();
const folder = mkdtempSync(join(tmpdir(), "etcd-lagging-follower-"));
after(() => {
  rmSync(folder, { recursive: true, force: true });
});

describe("a follower that was frozen", () => {
  const { etcd, s3, ...cluster } = setUpArchiveCluster(folder, etcdFolder);

  it("catches up before its revisions are read", async () => {
    const [address, authority] = [allocateAddress(), await createTestCa("both")];
    const pem = await authority.sign("m3", [address]);
    const listener = { address, ca: authority.certificate, server: pem, client: pem };
    const [voters, member] = [[etcd.member("m1"), etcd.member("m2")], etcd.member("m3")];
    const all = [...voters, member];
    for (const each of voters) etcd.start(each, all, "new", ["--unsafe-no-fsync"]);
    const leader = await etcd.leading(voters);
    etcd.start(member, all, "new", prepareTlsListener(member, listener));
    // Setting the version adds an entry, which must not come between the two answers.
    await etcd.worksLike(member, defaultEtcdVersion.replace(/\.\d+$/, ""));
    const backup = await cluster.backUp(leader, 1);
    const report = {
      member: leader.name,
      leader: leader.name,
      generation: 1,
      term: backup.rank.term,
    };
    s3.objects.set(buildLeaderReportKey(report), Buffer.of());
    cluster.keep(leader, 1);
    await waitUntilAfterBackup(backup);
    const putAndUpload = async (count: number, value: string): Promise<void> => {
      for (let n = 0; n < count; n += 1) await etcd.put(leader, `key-${n}`, value);
      await cluster.inBucket(1, (await queryStatusWithRetry(etcd, leader)).raftAppliedIndex);
    };

    etcd.signal(member, "SIGSTOP");
    await putAndUpload(20, "x".repeat(2 ** 20));
    await putAndUpload(1, "before");
    const since = Date.now() + 1;
    await putAndUpload(3, "missed");
    const record = { generation: 1, roster: allocateRoster(leader.name) };
    const reader = createPeriodReader({ etcd, member, s3, record, listener });
    const hasRevision = (revision: number): Promise<boolean> => {
      etcd.signal(member, "SIGCONT");
      return reader.live.hasRevision(revision);
    };
    const request = { since, prefix: "", values: true };
    const { answer, replays } = await reader.compare(request, { ...reader.live, hasRevision });
    assert.deepEqual(
      [answer.changes.map(({ value }) => value), replays],
      [["missed", "missed", "missed"], 0],
    );
  });
});
