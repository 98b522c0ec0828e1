/** Tests, on each version of etcd, which users come with another bucket's data. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import * as responses from "../../../../components/contract/api/agentResponses.ts";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import {
  defaultLabEtcdVersion,
  etcdGoModules,
  type EtcdVersion,
} from "../../../../lab/toolchain/artifacts.ts";
import {
  buildRollCallRecord,
  fakeMountedVolume,
  installStubs,
} from "../../../support/agent/agentMachine.ts";
import { putBackupFile } from "../../../support/agent/archiveSupport.ts";
import { FakeS3 } from "../../../support/agent/fakeS3.ts";
import { ensureEtcdRelease, UpkeepCluster } from "../../../support/agent/upkeepCluster.ts";
import { beforeRelease } from "../../../support/repetitions.ts";

for (const version of Object.keys(etcdGoModules) as EtcdVersion[]) {
  const options = version === defaultLabEtcdVersion ? {} : beforeRelease;
  test(
    `etcd ${version}: only the cluster's own data keeps a user that was made by hand`,
    options,
    async (t) => {
      const cluster = new UpkeepCluster(1, 2 ** 25, {}, await ensureEtcdRelease(version));
      t.after(() => cluster.stop());
      await cluster.start();
      t.after(installStubs(cluster.root("m1")));
      fakeMountedVolume(cluster.root("m1"), "vol-00000001");
      const callAgent = async (...words: string[]): Promise<unknown> => {
        const { exitCode, stdout, stderr } = await cluster.agent("m1", ...words);
        assert.equal(exitCode, 0, stderr);
        return JSON.parse(stdout);
      };
      const verify = () => callAgent("verify", "--timeout-seconds", "20");
      const listUsers = async () => (await cluster.etcdctl("m1", "user", "list")).split("\n");

      // The reset begins with every kind of call, because etcd must count each as the agent expects.
      await verify();
      for (const line of [
        "user add root:known",
        "user grant-role root root",
        "user add agent-m1:known",
        "user grant-role agent-m1 root",
        "role add theirs",
        "auth enable",
      ]) {
        await cluster.etcdctl("m1", ...line.split(" "));
      }
      const backup = responses.backupResponseSchema.parse(
        await callAgent("backup", "--reason", "planned"),
      );
      const prepared = await callAgent("prepare", "--copy", backup.key);
      const { source } = responses.prepareResponseSchema.parse(prepared);
      // A restore must not trust the access control that a client has turned on.
      assert.equal(
        cluster.cloud.objectMetadata.get(source?.key ?? "")?.["marker-role"],
        "required",
      );
      const permissions = [{ prefix: "/app/", access: "read" }];
      cluster.desire({ enabled: true, users: [{ name: "app", permissions }] });
      assert.equal((await cluster.upkeep("m1")).problems["access"], undefined);
      await cluster.etcdctl("m1", "user", "add", "lea:known");
      await cluster.etcdctl("m1", "put", "/app/key", "value");
      const file = join(cluster.root("m1"), "snapshot.db");
      await cluster.etcdctl("m1", "snapshot", "save", file);
      const theirs = new FakeS3();
      await putBackupFile(file, { member: "m1", generation: 1, takenAt: Date.now() }, theirs);

      for (const [clusterUid, command] of [
        [cluster.clusterUid, "prepare"],
        [randomUUID(), "prepare"],
        [randomUUID(), "import"],
      ] as const) {
        theirs.put("control/cluster.json", JSON.stringify(buildRollCallRecord({ clusterUid })));
        for (const [key, bytes] of theirs.objects)
          cluster.cloud.objects.set(bucketKeys.imported(clusterUid) + key, bytes);
        const answer = await callAgent(command, "--uid", clusterUid);
        const key =
          command === "import"
            ? responses.importResponseSchema.parse(answer).key
            : responses.prepareResponseSchema.parse(answer).source?.key;
        writeFileSync(file, cluster.cloud.objects.get(key ?? "") ?? assert.fail(key));
        await cluster.restore(file);
        const isOwn = clusterUid === cluster.clusterUid;
        if (!isOwn) assert.deepEqual(await listUsers(), [""]);
        await verify();
        assert.equal((await listUsers()).includes("lea"), isOwn);
        assert.equal(await cluster.etcdctlAs("app", "get", "/app/key"), "/app/key\nvalue");
        await assert.rejects(cluster.etcdctlAs("app", "get", "/other"), /permission denied/);
      }
    },
  );
}
