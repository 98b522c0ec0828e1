/** Tests `history` with a link to the operator and one to S3, over real SSH. Nothing is timed. */

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { startDistantCluster } from "../../support/agent/distantCluster.ts";
import type { LinkTraffic } from "../../support/networkLink.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

let cluster: Awaited<ReturnType<typeof startDistantCluster>>;
const history = ["history", "--since", "1h", "--prefix", "/key/", "--values"];

describe("history from a distance", beforeRelease, () => {
  before(async () => {
    // S3 is so far away that a busy host does not spread one batch of requests over several trips.
    cluster = await startDistantCluster(3, { rttMs: 20 }, { rttMs: 300 });
  });
  after(async () => cluster.stop());

  test("400 more seconds of log cost few round trips to S3, and none to the operator", async (t) => {
    const [operator, s3]: [LinkTraffic[], LinkTraffic[]] = [[], []];
    for (const [added, rows] of [
      [20, 20],
      [400, 420],
    ] as const) {
      await cluster.archiveWrites(added);
      const run = async () => {
        const { exitCode, stdout, stderr } = await cluster.run(history);
        assert.deepEqual([exitCode, stdout.split("\n").length - 1], [0, rows], stderr);
      };
      const countS3 = async () => s3.push(await cluster.s3Link.countTraffic(run));
      operator.push(await cluster.operatorLink.countTraffic(countS3));
    }
    t.diagnostic(JSON.stringify({ operator, s3 }));
    const growth = ([small, large]: LinkTraffic[], name: keyof LinkTraffic) =>
      (large?.[name] ?? NaN) - (small?.[name] ?? NaN);
    // Eight objects at a time would take 50 round trips.
    assert.ok(growth(s3, "roundTrips") < 40);
    assert.ok(growth(s3, "bytesUp") + growth(s3, "bytesDown") < 400 * 3000);
    // SSH's own messages vary by a few.
    assert.ok(growth(operator, "roundTrips") < 10);
    assert.ok(growth(operator, "bytesUp") + growth(operator, "bytesDown") < 400 * 300);
  });

  test("a long history holds up only the next one, which says how to stop it", async (t) => {
    await cluster.archiveWrites(5);
    let holder = 0;
    cluster.cloud.asked = (key) => {
      if (holder !== 0 || !key.includes("/recent/g")) return;
      holder = cluster.readReplayLockHolder("m3");
      process.kill(holder, "SIGSTOP");
    };
    const long = cluster.run(history);
    await until("the first history replays", () => holder !== 0 || long.exitCode !== null, 30);
    if (holder === 0) assert.fail((await long).stderr);
    t.after(async () => {
      if (long.exitCode === null) process.kill(holder, "SIGKILL");
      await long;
    });

    // `get` reads the past on the member that `revert` and `restore` choose.
    const past = await cluster.run(["get", "--prefix", "/key/", "--before-revision", "4"]);
    assert.deepEqual([past.exitCode, past.stdout], [0, "/key/0\nvalue"], past.stderr);

    const next = cluster.run(history);
    let printed = "";
    next.stderr.on("data", (text: Buffer) => (printed += text.toString()));
    const advice = `m3: waiting for another \`history\` on this member. Stopping it changes no data: \`etcd-cluster ssh m3 -- sudo kill ${holder}\`\n`;
    await until("the second history says what to stop", () => printed.includes(advice), 30);
    process.kill(holder, "SIGTERM");
    process.kill(holder, "SIGCONT");
    const stopped = await long;
    assert.equal(stopped.exitCode, 1);
    assert.match(stopped.stderr, /stopped on the member, by `kill` or a shutdown: run it again/);
    assert.equal((await next).exitCode, 0, printed);
  });
});
