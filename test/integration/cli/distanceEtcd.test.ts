/** Tests `migrate` and `revert` with a link between them and real etcds. Nothing is timed. */

import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { after, afterEach, describe, it } from "node:test";
import { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import { inspectMigrationSource } from "../../../scripts/cli/migration/inspect.ts";
import { migrateKeys, verifyMigration } from "../../../scripts/cli/migration/migrate.ts";
import type { RoundLimits } from "../../../scripts/cli/migration/rounds.ts";
import { AllKeysWatch } from "../../../scripts/cli/migration/watch.ts";
import { applyRevertWrites, planRevertFromLiveKeys } from "../../../scripts/cli/revert/live.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import {
  createReportRecorder,
  dump,
  Ends,
  fill,
  fillLikeKubernetes,
  neverAborted,
  type Side,
} from "../../support/etcd/moveEnds.ts";
import { NetworkLink, type LinkShape, type LinkTraffic } from "../../support/networkLink.ts";
import { until } from "../../support/poll.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const ends = new Ends();
afterEach(async () => ends.stop());
after(async () => ends.end());

const openLink = (shape: LinkShape): NetworkLink => ends.closing(new NetworkLink(shape));

/** Making an etcd read-only is such a request. */
async function countAlarmRequests({ member }: Side): Promise<number> {
  const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
  return Number(
    /^grpc_server_started_total\{grpc_method="Alarm".* (\d+)$/m.exec(metrics)?.[1] ?? 0,
  );
}

/** Asserts how much more a larger run needs than a smaller one. */
function assertGrowth([small, large]: LinkTraffic[], most: LinkTraffic): void {
  for (const name of ["roundTrips", "bytesUp", "bytesDown"] as const) {
    const growth = (large?.[name] ?? NaN) - (small?.[name] ?? NaN);
    assert.ok(growth <= most[name], `${name} grew by ${growth}: ${JSON.stringify([small, large])}`);
  }
}

describe("what crosses the link", beforeRelease, () => {
  it("for 10 MB more in a move: six downloads and one upload, in few round trips", async (t) => {
    const traffic: LinkTraffic[] = [];
    for (const scale of [0.1, 0.56]) {
      const [old, fresh] = await Promise.all([ends.side(), ends.side()]);
      await fillLikeKubernetes(old, scale);
      const link = openLink({ rttMs: 20 });
      const request = {
        from: await ends.connectOver(link, old.member),
        to: await ends.connectOver(link, fresh.member),
        isWanted: () => true,
        report: createReportRecorder(),
      };
      const move = async () => {
        await inspectMigrationSource(request.from, request.report);
        await verifyMigration(request, await migrateKeys(request));
      };
      traffic.push(await link.countTraffic(move));
      assert.deepEqual(await dump(fresh), await dump(old));
    }
    t.diagnostic(JSON.stringify(traffic));
    assertGrowth(traffic, { roundTrips: 200, bytesUp: 11e6, bytesDown: 64e6 });
  });

  it("for 900 more keys in a revert, with a lease each: few round trips", async (t) => {
    const { client, member } = await ends.side();
    const link = openLink({ rttMs: 20 });
    const etcd = await ends.connectOver(link, member);
    const traffic: LinkTraffic[] = [];
    for (const length of [100, 1000]) {
      const keys = Array.from({ length }, async (_, at) => ({
        key: Buffer.from(`/${length}/${at}`).toString("base64"),
        value: randomBytes(600).toString("base64"),
        lease: (await client.leaseClient.leaseGrant({ TTL: 600 })).ID,
      }));
      const past = await Promise.all(keys);
      const revert = async () => {
        const { writes } = await planRevertFromLiveKeys(etcd, { prefix: `/${length}/` }, past);
        await applyRevertWrites(etcd, writes, () => undefined);
      };
      traffic.push(await link.countTraffic(revert));
      assert.equal(await client.getAll().prefix(`/${length}/`).count(), length);
    }
    t.diagnostic(JSON.stringify(traffic));
    assertGrowth(traffic, { roundTrips: 100, bytesUp: 0.8e6, bytesDown: 0.2e6 });
  });
});

describe("over a slow link", () => {
  const attempt = scaleDeadline(500);
  const timeoutsMs = { ping: attempt / 2, attempt, slowLink: 12 * attempt, call: 30 * attempt };
  /** A link that carries this many bytes during one attempt. */
  const carrying = (bytes: number): LinkShape => {
    const mbit = bytes / attempt / 125;
    return { rttMs: 5, downMbit: mbit, upMbit: mbit };
  };

  it("a page that times out is read again with fewer keys", beforeRelease, async () => {
    const old = await ends.side();
    await fill(old, 100, 10_000);
    const etcd = await ends.connectOver(openLink(carrying(600_000)), old.member, timeoutsMs);
    const sizes: number[] = [];
    for await (const page of etcd.pages()) if (page.length > 0) sizes.push(page.length);
    assert.deepEqual([sizes[0], sizes.reduce((sum, size) => sum + size)], [2, 100]);
  });

  it(
    "a value that outlasts an attempt is written and read all the same",
    beforeRelease,
    async () => {
      const { member } = await ends.side();
      const etcd = await ends.connectOver(openLink(carrying(300_000)), member, timeoutsMs);
      const [key, value] = [Buffer.from("large"), randomBytes(450_000)];
      await etcd.ask(async (client) => client.kv.put({ key, value }));
      assert.deepEqual((await etcd.readKeys([key]))[0]?.value, value);
    },
  );

  it("a request that cannot succeed blames the link, not etcd", beforeRelease, async () => {
    const { member } = await ends.side();
    const limits = { ...timeoutsMs, slowLink: attempt };
    const etcd = await ends.connectOver(openLink(carrying(300_000)), member, limits);
    await assert.rejects(
      etcd.ask(async (client) => client.kv.put({ key: Buffer.of(1), value: randomBytes(450_000) })),
      /^Error: etcd answers small requests, but a larger one has timed out \(4 DEADLINE_EXCEEDED.*\): run this on a machine with a faster link to it$/,
    );
  });

  it("a watch reports a commit whole, although it arrives in several fragments", async () => {
    const old = await ends.side();
    await fill(old, 600, 10_000);
    await old.client.delete().all();
    const etcd = await ends.connectOver(openLink({ rttMs: 20, downMbit: 200 }), old.member);
    const watch = ends.closing(new AllKeysWatch(etcd, 1n, { readsDeletedKeys: true }));
    const sizes: number[] = [];
    await until("the watch has seen every revision", async () => {
      sizes.push(...(await watch.next(1000)).map(({ changes }) => changes.length));
      return sizes.length >= 7;
    });
    assert.deepEqual(sizes, [100, 100, 100, 100, 100, 100, 600]);
  });

  it("a watch that opens after a timeout gets no more time to notice a dead endpoint", async () => {
    const [alive, dead] = await Promise.all([ends.side(), ends.side()]);
    const endpoints = [dead, alive].map(({ member }) => member.clientUrl);
    const etcd = ends.closing(new FailoverEtcdClient({ endpoints }, neverAborted, timeoutsMs));
    const [ask, hadMoreTime] = [etcd.ask.bind(etcd), [] as boolean[]];
    etcd.ask = async (operation, ...rest) =>
      ask(
        async (client, hasTimedOut) => {
          await client.maintenance.status();
          hadMoreTime.push(hasTimedOut);
          return operation(client, hasTimedOut);
        },
        ...rest,
      );
    dead.processes.signal(dead.member, "SIGSTOP");
    await ends
      .closing(new AllKeysWatch(etcd, 1n))
      .open()
      .finally(() => {
        dead.processes.signal(dead.member, "SIGCONT");
      });
    assert.deepEqual(hadMoreTime, [false]);
  });

  it("dead endpoints get no more time than one attempt each", beforeRelease, async () => {
    const [alive, dead] = await Promise.all([ends.side(), ends.side()]);
    const endpoints = [dead, dead, alive].map(({ member }) => member.clientUrl);
    const etcd = ends.closing(new FailoverEtcdClient({ endpoints }, neverAborted, timeoutsMs));
    const hadMoreTime: boolean[] = [];
    dead.processes.signal(dead.member, "SIGSTOP");
    await etcd
      .ask(async (client, hasTimedOut) => {
        hadMoreTime.push(hasTimedOut);
        return client.maintenance.status();
      })
      .finally(() => {
        dead.processes.signal(dead.member, "SIGCONT");
      });
    assert.deepEqual(hadMoreTime, [false, true]);
  });

  it(
    "a connection that dies gets no more time than one attempt, also the second time",
    beforeRelease,
    async () => {
      const { member } = await ends.side();
      const link = openLink({ rttMs: 5 });
      // A call that went to the connection for slow links would fail, and blame the link.
      const etcd = await ends.connectOver(link, member, { ...timeoutsMs, slowLink: 1 });
      for (let drops = 0; drops < 2; drops += 1) {
        await etcd.revision();
        link.forgetConnections();
        assert.equal(await etcd.revision(), 1n);
      }
    },
  );

  it("a frozen backend behind a round-robin URL is left, and later calls avoid it", async () => {
    const [alive, frozen] = await Promise.all([ends.side(), ends.side()]);
    const urls = [frozen, alive].map(({ member }) => member.clientUrl) as [string, string];
    const endpoints = [await openLink({ rttMs: 5 }).forwardUrl(...urls)];
    const limits = { ...timeoutsMs, call: 3 * attempt };
    const etcd = ends.closing(new FailoverEtcdClient({ endpoints }, neverAborted, limits));
    const hadTimedOut: boolean[] = [];
    frozen.processes.signal(frozen.member, "SIGSTOP");
    try {
      for (let calls = 0; calls < 2; calls += 1) {
        await etcd.ask(async (client, hasTimedOut) => {
          hadTimedOut.push(hasTimedOut);
          return client.maintenance.status();
        });
      }
    } finally {
      frozen.processes.signal(frozen.member, "SIGCONT");
    }
    assert.deepEqual(hadTimedOut, [false, true, false]);
  });

  it("a revert's batch of as many calls as endpoints leaves a dead endpoint", async () => {
    const [alive, dead] = await Promise.all([ends.side(), ends.side()]);
    const endpoints = [dead, alive, alive].map(({ member }) => member.clientUrl);
    const limits = { ...timeoutsMs, call: 6 * attempt };
    const etcd = ends.closing(new FailoverEtcdClient({ endpoints }, neverAborted, limits));
    const keys = endpoints.map(async (_, at) => ({
      key: Buffer.from(`/app/${at}`).toString("base64"),
      value: "",
      lease: (await alive.client.leaseClient.leaseGrant({ TTL: 600 })).ID,
    }));
    // The first step is shown after the only page has been read, and before the leases are checked.
    const plan = await planRevertFromLiveKeys(
      etcd,
      { prefix: "/app/" },
      await Promise.all(keys),
      false,
      () => {
        dead.processes.signal(dead.member, "SIGSTOP");
      },
    ).finally(() => {
      dead.processes.signal(dead.member, "SIGCONT");
    });
    assert.equal(plan.writes.length, 3);
  });
});

describe("the switch", () => {
  async function prepareMove(roundLimits: RoundLimits) {
    const [old, fresh] = await Promise.all([ends.side(), ends.side()]);
    await old.client.leaseClient.leaseGrant({ ID: "7", TTL: 600 });
    await fill(old, 100);
    const from = await ends.connectOver(openLink({ rttMs: 20 }), old.member);
    const report = createReportRecorder();
    const request = { from, to: fresh.etcd, isWanted: () => true, report, roundLimits };
    const writeLeasedKeys = async (length: number) =>
      Promise.all(
        Array.from({ length }, async () =>
          old.client.kv.put({ key: Buffer.from(randomUUID()), lease: "7" }),
        ),
      );
    return { old, fresh, request, writeLeasedKeys };
  }

  it("is not made if every round takes too long", async () => {
    const { old, request } = await prepareMove({ switchMs: 15, cutOffMs: Infinity });
    await assert.rejects(
      migrateKeys(request),
      /needs a round of copying in under 0.015 s, and the last of 10 took [\d.]+ s. Run this on a machine that is nearer/,
    );
    assert.equal(await countAlarmRequests(old), 0);
  });

  it("is not made while clients write more than a round copies, and a later run makes it", async () => {
    const { old, fresh, request, writeLeasedKeys } = await prepareMove({
      switchMs: Infinity,
      cutOffMs: 0,
    });
    const readRevision = request.from.revision.bind(request.from);
    request.from.revision = async () => writeLeasedKeys(100).then(readRevision);
    await assert.rejects(migrateKeys(request), /the last of 10 took [\d.]+ s, and did not finish/);
    assert.equal(await countAlarmRequests(old), 0);
    const later = { ...request, from: old.etcd };
    await verifyMigration(later, await migrateKeys(later));
    assert.deepEqual(await dump(fresh), await dump(old));
  });

  it("is taken back if a burst of writes arrives just before it, and then made again", async () => {
    const { old, fresh, request, writeLeasedKeys } = await prepareMove({
      switchMs: Infinity,
      cutOffMs: 0,
    });
    const ask = request.from.ask.bind(request.from);
    const bursts = [200, 1];
    request.from.ask = async (operation, signal) => {
      // The second of these writes shows that the old etcd accepts writes again.
      if (String(operation).includes('"Activate"')) await writeLeasedKeys(bursts.shift() ?? 0);
      return ask(operation, signal);
    };
    await verifyMigration(request, await migrateKeys(request));
    // Whether the burst outlasts the three seconds after which this notice comes is up to the host.
    const said = request.report.said.filter((line) => !line.startsWith("The switch is waiting"));
    assert.deepEqual(said, [
      "the writes just before the switch take more than 0 s to copy: all keys are compared again",
    ]);
    assert.deepEqual([await dump(fresh), bursts], [await dump(old), []]);
  });
});
