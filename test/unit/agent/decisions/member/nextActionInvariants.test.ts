/**
 * Checks the agent's next action over all combinations of facts. With `assert`, because `expect`
 * takes a stack trace at every call.
 */

import assert from "node:assert/strict";

import type {
  VolumeContents,
  SetAsideDataDir,
} from "../../../../../scripts/agent/cluster/volumeMarker.ts";
import type { AgentAction, AgentFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import { nextAction } from "../../../../../scripts/agent/decisions/member/nextAction.ts";
import {
  absent,
  attestation,
  blankWith,
  dataWith,
  facts,
  holding,
  intent,
  live,
  marker,
  otherUid,
  present,
  record,
  report,
  roll,
  snapshot,
  unreachable,
  volumes,
} from "../../facts.ts";

describe("invariants over all combinations", () => {
  const aside: SetAsideDataDir[] = [{ folder: "set-aside-1-x", generation: 1 }];
  const disks: VolumeContents[] = [
    { kind: "notAttachable", reason: "r" },
    { kind: "gone" },
    { kind: "unknown", reason: "r" },
    ...[true, false].flatMap((formatted) =>
      [[], aside].flatMap((setAside) =>
        [{}, { intent }, { marker: marker() }, { marker: marker(), intent }].map((more) =>
          blankWith({ formatted, setAside, ...more }),
        ),
      ),
    ),
    ...[1, 2].flatMap((generation) =>
      [{}, { held: 1 }, { held: 2 }, { damage: "d" }, { held: 2, damage: "d" }].map((more) =>
        dataWith({ marker: marker({ generation }), ...more }),
      ),
    ),
    dataWith({ marker: marker({ instanceId: "i-0000000f" }) }),
    dataWith({ marker: marker({ clusterUid: otherUid }) }),
    dataWith({ marker: marker({ volumeId: volumes.m2 }) }),
  ];
  const records = [
    absent,
    unreachable,
    ...(["open", "rollCall"] as const).flatMap((phase) =>
      [1, 2].flatMap((generation) =>
        [[], ["m1"], ["m2", "m3"]].flatMap((joined) =>
          [{ kind: "new" } as const, snapshot].flatMap((source) =>
            [record().roster, record().roster.slice(1), leaving()].map((roster) =>
              present({ phase, generation, joined, source, roster, epoch: generation }),
            ),
          ),
        ),
      ),
    ),
  ];
  const lives = [true, false].flatMap((isRunning) =>
    [true, false].flatMap((quorum) => [
      { ...live, running: isRunning, quorum, withoutQuorumSeconds: quorum ? 0 : 200 },
      { ...live, running: isRunning, quorum, removed: true },
      { ...live, running: isRunning, quorum, othersAgree: quorum, someoneAnswers: quorum },
    ]),
  );
  const blanks = (["m1", "m2", "m3"] as const).map((member) => attestation(member));
  const intact = (["m1", "m2", "m3"] as const).map((m) => attestation(m, holding(m)));
  const rolls = [
    roll,
    { ...roll, reports: (["m1", "m2", "m3"] as const).map((member) => report(member)) },
    { ...roll, reports: (["m1", "m2", "m3"] as const).map((member) => report(member, "blank")) },
    ...[
      blanks,
      intact,
      intact.slice(1),
      [attestation("m1", holding("m1")), ...blanks.slice(1)],
    ].map((attestations) => ({ ...roll, attestations })),
    { ...roll, attestations: blanks.slice(0, 1), stalledSeconds: 601 },
  ];
  const all: [AgentFacts, AgentAction][] = disks.flatMap((disk) =>
    records.flatMap((view) =>
      lives.flatMap((each) =>
        rolls.map((output): [AgentFacts, AgentAction] => {
          const combination = facts({ disk, record: view, live: each, roll: output });
          return [combination, nextAction(combination)];
        }),
      ),
    ),
  );
  /** The combinations that lead to an action of one of these kinds. */
  const leadingTo = (...kinds: AgentAction["kind"][]) =>
    all.filter(([, { kind }]) => kinds.includes(kind));

  function leaving() {
    return record().roster.map((entry) => ({ ...entry, leaving: true }));
  }

  it("covers every action, and every wait and refusal", () => {
    expect(all.length).toBeGreaterThan(150_000);
    expect([...new Set(all.map(([, { kind }]) => kind))].sort()).toEqual(
      [
        "attest",
        "callRoll",
        "closeRoll",
        "createRecord",
        "createVolume",
        "formFirst",
        "hold",
        "idle",
        "propose",
        "refuse",
        "rejoin",
        "report",
        "restore",
        "setAside",
        "start",
        "wait",
      ].sort(),
    );
  });

  it("never forms or restores on a volume that was used, nor without an open record in which this is the first start", () => {
    for (const [{ disk, record: view, self }, { kind }] of leadingTo(
      "formFirst",
      "restore",
      "createRecord",
    )) {
      assert.ok(disk.kind === "blank" || (disk.kind === "gone" && kind === "createRecord"));
      if (disk.kind === "blank" && kind === "createRecord") {
        assert.deepEqual([disk.marker, disk.intent, disk.setAside], [undefined, undefined, []]);
        assert.equal(view.kind, "absent");
      }
      if (disk.kind === "blank" && view.kind === "present") {
        const { phase, joined, generation, roster } = view.record;
        assert.equal(phase, "open");
        assert.equal(
          disk.setAside.every((each) => each.generation < generation),
          true,
        );
        assert.equal(disk.marker !== undefined && disk.intent === undefined, false);
        assert.equal(!joined.includes("m1") || disk.intent?.generation === generation, true);
        assert.equal(roster.find(({ name }) => name === self.member)?.volumeId, self.volumeId);
      }
    }
  });

  it("never starts what is damaged, of another generation, held for an epoch that has not passed, or in a roll call", () => {
    for (const [{ disk, record: view, self }, action] of leadingTo("start")) {
      assert.ok(disk.kind === "data" && !("damage" in disk));
      assert.equal(disk.marker.volumeId, volumes.m1);
      const { held } = disk;
      if (view.kind === "present" && "record" in action) {
        const { phase, generation, epoch } = view.record;
        assert.deepEqual([phase, disk.marker.generation], ["open", generation]);
        assert.equal(disk.marker.clusterUid, view.record.clusterUid);
        assert.ok((held ?? 0) < epoch);
      } else {
        assert.equal(held, undefined);
        assert.equal(disk.marker.instanceId, self.instanceId);
      }
    }
  });

  it("changes nothing for a running member while the record cannot be read", () => {
    for (const [{ disk, record: view, live: now }, { kind }] of all) {
      if (view.kind !== "present" && disk.kind === "data" && now.running) {
        assert.match(kind, /^(idle|refuse)$/);
      }
    }
  });

  it("calls the roll or proposes only when every member of the roster is accounted for", () => {
    for (const [{ record: view, roll: output }, { kind }] of leadingTo("callRoll", "propose")) {
      const roster = view.kind === "present" ? view.record.roster : [];
      const heard = kind === "callRoll" ? output.reports : output.attestations;
      assert.equal(
        roster.every(({ name }) => heard.some(({ member }) => member === name)),
        true,
      );
    }
  });

  it("attests and proposes only what is held, or blank, with etcd stopped", () => {
    for (const [{ disk, record: view, live: now }] of leadingTo("attest", "propose")) {
      assert.ok(view.kind === "present" && view.record.phase === "rollCall");
      if (disk.kind === "data") {
        assert.deepEqual([disk.held, now.running], [view.record.epoch, false]);
      }
    }
  });

  it("gives up data of this generation only when etcd removed it, or it is damaged and the others agree", () => {
    for (const [{ disk, record: view, live: now }] of leadingTo("setAside")) {
      if (
        view.kind === "present" &&
        disk.kind === "data" &&
        disk.marker.generation === view.record.generation
      ) {
        assert.equal(now.removed || (disk.damage !== undefined && now.othersAgree), true);
      }
    }
  });

  it("names in every wait what would end it, and in every refusal the reason", () => {
    for (const [, action] of leadingTo("wait", "refuse")) {
      const text =
        action.kind === "wait" ? action.needs : action.kind === "refuse" && action.reason;
      assert.ok(String(text).length >= 8);
    }
  });
});
