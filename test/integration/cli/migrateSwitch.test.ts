/** Tests what a switch that goes wrong leaves behind, with real etcds. */

import assert from "node:assert/strict";
import { after, afterEach, it } from "node:test";
import { GRPCUnavailableError } from "etcd3";
import { FailoverEtcdClient } from "../../../scripts/cli/migration/failoverClient.ts";
import { assertMoveIsNotDone } from "../../../scripts/cli/migration/inspect.ts";
import {
  buildMigrationReport,
  explainMigrationError,
} from "../../../scripts/cli/migration/interruptionReports.ts";
import { migrateKeys } from "../../../scripts/cli/migration/migrate.ts";
import { listRaisedEtcdAlarms } from "../../../scripts/cli/migration/readOnly.ts";
import { setInterruptionReport } from "../../../scripts/cli/terminal/interruption.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import {
  createReportRecorder,
  dump,
  Ends,
  fill,
  neverAborted,
  type Side,
} from "../../support/etcd/moveEnds.ts";
import { until } from "../../support/poll.ts";

const ends = new Ends();
afterEach(async () => ends.stop());
after(async () => ends.end());

/** `first` is a run that can be stopped, and retries nothing; `later` is an ordinary one. */
async function prepareRuns() {
  const [old, fresh] = await Promise.all([ends.side(), ends.side()]);
  await fill(old, 100);
  const ctrlC = new AbortController();
  const attempt = scaleDeadline(5000);
  const limits = { ping: attempt, attempt, slowLink: attempt, call: 0 };
  const endpoints = [fresh.member.clientUrl];
  const to = ends.closing(new FailoverEtcdClient({ endpoints }, ctrlC.signal, limits));
  const report = createReportRecorder();
  const later = { from: old.etcd, to: fresh.etcd, isWanted: () => true, report };
  return { old, fresh, ctrlC, first: { ...later, to }, later };
}

/** Makes every further call fail, either before it is sent or after etcd has applied it. */
function loseCalls(etcd: FailoverEtcdClient, lost: "request" | "answer"): void {
  const ask = etcd.ask.bind(etcd);
  etcd.ask = async (operation, signal) =>
    ask(async (client, hasTimedOut) => {
      const deaf = { kv: { txn: () => undefined, range: () => undefined } };
      await operation(lost === "answer" ? client : (deaf as never), hasTimedOut);
      throw new GRPCUnavailableError("Connection dropped");
    }, signal);
}

/** The lines that the command prints for a move that fails. */
async function explainFailure(move: Promise<unknown>): Promise<string[]> {
  const error = await move.then(
    () => assert.fail("it has switched"),
    (thrown: unknown) => thrown,
  );
  const explained = explainMigrationError(error, {
    signal: neverAborted,
    access: undefined,
    enterStep: (step) => {
      setInterruptionReport(buildMigrationReport(step, { repeat: "REPEAT", status: "STATUS" }));
    },
  });
  return String(explained).split("\n  ");
}

for (const lost of ["request", "answer"] as const) {
  it(`a hand-over whose ${lost} is lost leaves the old etcd read-only`, async () => {
    const { old, fresh, first, later } = await prepareRuns();
    const beforeHandOver = async () => {
      loseCalls(first.to, lost);
      return Promise.resolve();
    };
    assert.deepEqual(await explainFailure(migrateKeys({ ...first, beforeHandOver })), [
      "Error: a request to the cluster failed (Connection dropped): see `etcd-cluster status`",
      "known: all keys are copied, and the old etcd is read-only",
      "not known: whether the new etcd has been handed over",
      "next: `REPEAT` finishes the move, or says that it is done. Do not disarm the old etcd's alarm before that",
    ]);
    assert.deepEqual(await listRaisedEtcdAlarms(old.etcd), ["moved"]);
    if (lost === "request") {
      await assertMoveIsNotDone(old.etcd, fresh.etcd);
      await migrateKeys(later);
    }
    await assert.rejects(assertMoveIsNotDone(old.etcd, fresh.etcd), /the move is done already/);
    assert.deepEqual(await dump(fresh), await dump(old));
  });
}

it("a move is done only at the etcd that has received these very keys", async () => {
  const { old, fresh, later } = await prepareRuns();
  const [unrelated, second] = await Promise.all([ends.side(), ends.side()]);
  await fill(unrelated, 100);
  const assertUnknownOrigin = async ({ etcd: to }: Side): Promise<void> => {
    await assertMoveIsNotDone(old.etcd, to);
    await assert.rejects(migrateKeys({ ...later, to }), {
      message:
        "a switch has made the old etcd read-only, but nothing shows that the new etcd's 100 keys came from it: check the endpoints, and find out where that switch went before you change clients or keys. To compare, run `etcdctl get --prefix '' --keys-only --limit 10` at both ends (in the cluster, with `etcd-cluster etcdctl --`)",
    });
  };
  await migrateKeys(later);
  await assertUnknownOrigin(unrelated);
  await assert.rejects(assertMoveIsNotDone(old.etcd, fresh.etcd), /the move is done already/);

  await old.processes.etcdctl(old.member, "alarm", "disarm");
  await old.processes.put(old.member, "after going back", "1");
  await migrateKeys({ ...later, to: second.etcd });
  await assertUnknownOrigin(fresh);
  await assert.rejects(assertMoveIsNotDone(old.etcd, second.etcd), /the move is done already/);
});

it("a new etcd that is emptied just before the hand-over is not called switched", async () => {
  const { fresh, later } = await prepareRuns();
  const beforeHandOver = async () => {
    await fresh.client.delete().all();
  };
  await assert.rejects(migrateKeys({ ...later, beforeHandOver }), /another run has taken over/);
});

it("a new etcd that is lost before the hand-over makes the old one writable again", async () => {
  const { old, first } = await prepareRuns();
  const beforeHandOver = async () => {
    loseCalls(first.to, "answer");
    await first.to.revision();
  };
  await assert.rejects(migrateKeys({ ...first, beforeHandOver }), GRPCUnavailableError);
  assert.deepEqual(await listRaisedEtcdAlarms(old.etcd), []);
});

it("Ctrl-C just before the hand-over makes the old etcd writable again", async () => {
  const { old, ctrlC, first } = await prepareRuns();
  const beforeHandOver = async () => {
    ctrlC.abort(new Error("interrupted"));
    return Promise.resolve();
  };
  await assert.rejects(migrateKeys({ ...first, beforeHandOver }), /interrupted/);
  assert.deepEqual(await listRaisedEtcdAlarms(old.etcd), []);
});

it("Ctrl-C in a stalled run does not undo another run's switch", async () => {
  const { old, ctrlC, first, later } = await prepareRuns();
  const beforeHandOver = async () => {
    await migrateKeys(later);
    ctrlC.abort(new Error("interrupted"));
  };
  assert.deepEqual((await explainFailure(migrateKeys({ ...first, beforeHandOver }))).slice(0, 2), [
    "Error: another run has taken over, so this one stops",
    "known: this run has left both etcds to the other one",
  ]);
  assert.deepEqual(await listRaisedEtcdAlarms(old.etcd), ["moved"]);
});

it("a switch that stalls says so, and a finished one fails the health probes", async () => {
  const { old, first } = await prepareRuns();
  const probe = async () =>
    Promise.all(
      ["/health", "/readyz", "/health?exclude=NOSPACE&serializable=true", "/livez"].map(
        async (path) => (await fetch(old.member.clientUrl + path)).status,
      ),
    );
  assert.deepEqual(await probe(), [200, 200, 200, 200]);
  const beforeHandOver = async () => until("it speaks", () => first.report.said.length > 0);
  await migrateKeys({ ...first, beforeHandOver });
  assert.match(first.report.said.join(), /^The switch is waiting for an answer/);
  assert.deepEqual(await probe(), [503, 503, 503, 200]);
});
