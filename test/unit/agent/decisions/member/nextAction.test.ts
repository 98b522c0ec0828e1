/** Tests the agent's next action for every state of volume, record and etcd. */

import type {
  VolumeContents,
  SetAsideDataDir,
} from "../../../../../scripts/agent/cluster/volumeMarker.ts";
import type { AgentFacts } from "../../../../../scripts/agent/decisions/facts.ts";
import { nextAction } from "../../../../../scripts/agent/decisions/member/nextAction.ts";
import type { ClusterRecord } from "../../../../../scripts/agent/cluster/record.ts";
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
  word,
} from "../../facts.ts";

const otherMachine = { ...facts().self, instanceId: "i-0000000f" };

const blank = blankWith();
const raw = blankWith({ formatted: false });
const lost = blankWith({ marker: marker() });

const decide = (changes: Partial<AgentFacts>): string => word(nextAction(facts(changes)));
const running = { ...live, running: true, quorum: true };
const alone = { ...live, running: true, withoutQuorumSeconds: 181 };

describe("a volume that cannot be had or is not ours", () => {
  const strange: VolumeContents = { kind: "unknown", reason: "xfs" };
  it.each([present(), present({ joined: [] }), absent, unreachable])(
    "waits for the first and refuses the second, with any record (%#)",
    (view) => {
      const disk: VolumeContents = { kind: "notAttachable", reason: "still attached to i-1" };
      expect(decide({ disk, record: view })).toBe("wait:volume");
      expect(decide({ disk: strange, record: view })).toBe("refuse");
    },
  );

  it("creates another in place of one that is gone, but only for a member of the roster", () => {
    const disk: VolumeContents = { kind: "gone" };
    expect(decide({ disk })).toBe("createVolume");
    expect(decide({ disk, record: unreachable })).toBe("wait:record");
    expect(decide({ disk, record: present({ roster: record().roster.slice(1) }) })).toBe(
      "wait:roster",
    );
  });

  it("creates the record although its volume is gone, because no other member may be able to", () => {
    const disk: VolumeContents = { kind: "gone" };
    expect(decide({ disk, record: absent })).toBe("createRecord");
    const answers = { ...live, someoneAnswers: true };
    expect(decide({ disk, record: absent, live: answers })).toBe("wait:etcdWithoutRecord");
    const self = { ...facts().self, firstMember: false };
    expect(decide({ disk, record: absent, self })).toBe("wait:firstMembers");
  });

  it.each([
    ["another member's", marker({ member: "m2" })],
    ["a copy of ours on another volume", marker({ volumeId: volumes.m2 })],
  ])("refuses %s data with any record", (_, foreign) => {
    for (const view of [present(), absent, unreachable]) {
      expect(decide({ disk: dataWith({ marker: foreign }), record: view })).toBe("refuse");
      expect(decide({ disk: dataWith({ marker: foreign }), record: view, live: running })).toBe(
        "refuse",
      );
    }
    expect(decide({ disk: blankWith({ marker: foreign }) })).toBe("refuse");
  });

  it("refuses another cluster's data, and starts anew on a volume that was only about to join one", () => {
    expect(decide({ disk: dataWith({ marker: marker({ clusterUid: otherUid }) }) })).toBe("refuse");
    expect(decide({ disk: blankWith({ marker: marker({ clusterUid: otherUid }) }) })).toBe(
      "refuse",
    );
    const disk = blankWith({ intent: { ...intent, clusterUid: otherUid } });
    expect(decide({ disk, record: present({ joined: [] }) })).toBe("setAside");
  });

  it("refuses data of a generation that the record does not know", () => {
    expect(decide({ disk: dataWith({ marker: marker({ generation: 2 }) }) })).toBe("refuse");
  });

  it("refuses when the roster knows the member with another volume", () => {
    const roster = record().roster.map((entry) => ({ ...entry, volumeId: "vol-0000000f" }));
    expect(decide({ record: present({ roster }) })).toBe("refuse");
  });
});

describe("data of ours, and the record is open", () => {
  it("starts, on this machine or on the one that replaced it, in joined already or not", () => {
    for (const self of [facts().self, otherMachine]) {
      for (const joined of [["m1", "m2"], ["m2"]]) {
        const action = nextAction(facts({ self, record: present({ joined }) }));
        expect(action).toEqual({ kind: "start", marker: marker(), record: record({ joined }) });
      }
    }
  });

  it.each([
    [1, 1, "wait:rollCall"],
    [2, 1, "wait:rollCall"],
    [1, 2, "start"],
  ])("held for epoch %i, reading epoch %i: %s", (held, epoch, expected) => {
    expect(decide({ disk: dataWith({ held }), record: present({ epoch }) })).toBe(expected);
  });

  it("held for a finished roll call is started again although it runs, because it would not restart while held", () => {
    const disk = dataWith({ held: 1 });
    expect(decide({ disk, record: present({ epoch: 2 }), live: running })).toBe("start");
  });

  it("waits for a place in the roster", () => {
    const view = present({ roster: record().roster.slice(1) });
    expect(decide({ record: view })).toBe("wait:roster");
    expect(decide({ record: view, live: running })).toBe("wait:roster");
  });

  it("continues with a quorum, and as a learner asks for its vote unless it leaves", () => {
    expect(decide({ live: running })).toBe("idle");
    const learner = { ...running, learner: true };
    expect(decide({ live: learner })).toBe("promote");
    const roster = record().roster.map((entry) => ({ ...entry, leaving: true }));
    expect(decide({ live: learner, record: present({ roster }) })).toBe("idle");
  });

  it("waits a while without a quorum, then reports it, and withdraws the report when there is one again", () => {
    expect(decide({ live: { ...alone, withoutQuorumSeconds: 179 } })).toBe("wait:quorum");
    expect(nextAction(facts({ live: alone }))).toEqual({
      kind: "report",
      record: record(),
      holds: "data",
    });
    const reported = { ...roll, reports: [report("m1")] };
    expect(decide({ live: alone, roll: reported })).toBe("wait:quorum");
    expect(nextAction(facts({ live: running, roll: reported }))).toEqual({
      kind: "report",
      record: record(),
      holds: "withdrawn",
    });
    const withdrawn = { ...roll, reports: [report("m1", "withdrawn")] };
    expect(decide({ live: running, roll: withdrawn })).toBe("idle");
  });

  it("is set aside when etcd has removed the member", () => {
    expect(decide({ live: { ...live, running: true, removed: true } })).toBe("setAside");
    expect(decide({ live: { ...live, removed: true }, disk: dataWith({ held: 1 }) })).toBe(
      "wait:rollCall",
    );
  });
});

describe("damaged data", () => {
  const disk = dataWith({ damage: "the write-ahead log does not decode" });
  it("is never started", () => {
    for (const view of [present(), unreachable, absent]) {
      expect(decide({ disk, record: view })).not.toBe("start");
    }
    expect(decide({ disk, record: unreachable })).toBe("wait:record");
  });

  it("is set aside only when the others are a healthy quorum and agree", () => {
    expect(decide({ disk, live: { ...live, quorum: true, othersAgree: true } })).toBe("setAside");
    expect(decide({ disk, live: { ...live, quorum: true } })).toBe("wait:damaged");
  });

  it("raises CORRUPT if the others differ from each other", () => {
    const othersDiffer = { reason: "the hashes differ", accused: undefined, isAlarmRaised: false };
    expect(decide({ disk, live: { ...live, quorum: true, othersDiffer } })).toBe("raiseCorrupt");
  });

  it("without a quorum is reported, and counts in a roll call", () => {
    expect(nextAction(facts({ disk }))).toMatchObject({ kind: "report", holds: "damaged" });
    expect(decide({ disk: { ...disk, held: 2 }, record: rolled() })).toBe("attest");
  });
});

describe("data of ours, and the record cannot be read", () => {
  it("starts only on the machine that the marker names", () => {
    for (const view of [unreachable, absent]) {
      expect(decide({ record: view })).toBe("start");
      expect(decide({ record: view, self: otherMachine })).toBe("wait:record");
    }
  });

  it("does not start while it is held", () => {
    for (const view of [unreachable, absent]) {
      expect(decide({ record: view, disk: dataWith({ held: 1 }) })).toBe("wait:record");
    }
  });

  it("changes nothing for a member that runs", () => {
    for (const view of [unreachable, absent]) {
      for (const each of [running, alone, { ...running, learner: true }]) {
        expect(decide({ record: view, live: each })).toBe("idle");
      }
    }
  });
});

function rolled(changes: Parameters<typeof present>[0] = {}) {
  return present({ phase: "rollCall", epoch: 2, ...changes });
}

describe("data of an older generation", () => {
  const held = dataWith({ held: 2 });
  const later = (phase: "open" | "rollCall") => present({ generation: 2, epoch: 3, phase });

  it("is set aside in every phase, running or not, and never started: its member has stopped for the next one", () => {
    for (const phase of ["open", "rollCall"] as const) {
      for (const each of [live, running, alone]) {
        const action = nextAction(facts({ disk: held, record: later(phase), live: each }));
        expect(action).toMatchObject({ kind: "setAside", generation: 1 });
      }
    }
  });

  it("is set aside on another machine: its member was fenced", () => {
    expect(decide({ record: later("open"), self: otherMachine })).toBe("setAside");
  });

  it("of a machine that never stopped goes on until a majority of the others are in another cluster", () => {
    for (const phase of ["open", "rollCall"] as const) {
      const record = later(phase);
      expect(nextAction(facts({ record }))).toEqual({ kind: "start", marker: marker() });
      expect(decide({ record, live: alone })).toBe("wait:quorum");
      for (const each of [live, alone]) {
        expect(decide({ record, live: { ...each, ownCluster: "left" } })).toBe("setAside");
      }
    }
  });

  it("of a member that is not in the new generation is stopped and kept", () => {
    const view = present({ generation: 2, roster: record().roster.slice(1) });
    const disk = { kind: "data", marker: marker(), held: 1 } as const;
    expect(decide({ disk, record: view, live: running })).toBe("setAside");
    expect(decide({ record: view })).toBe("wait:roster");
  });
});

describe("a roll call", () => {
  it("holds a running member, and one that was held for an earlier one", () => {
    expect(nextAction(facts({ record: rolled(), live: alone }))).toEqual({
      kind: "hold",
      epoch: 2,
    });
    expect(decide({ record: rolled() })).toBe("hold");
    expect(decide({ record: rolled(), disk: dataWith({ held: 1 }) })).toBe("hold");
    expect(decide({ record: rolled(), disk: dataWith({ held: 2 }), live: alone })).toBe("hold");
  });

  it("is closed by a member that sees a quorum", () => {
    expect(decide({ record: rolled(), live: running })).toBe("closeRoll");
    expect(decide({ record: rolled(), disk: blank, live: { ...live, quorum: true } })).toBe(
      "closeRoll",
    );
  });

  it("does not accept an earlier epoch than the one held for", () => {
    expect(decide({ record: rolled(), disk: dataWith({ held: 3 }) })).toBe("wait:rollCall");
  });

  it("gets one attestation of a held member, and of a blank one", () => {
    const mine = { ...roll, attestations: [attestation("m1", holding("m1"))] };
    expect(decide({ record: rolled(), disk: dataWith({ held: 2 }) })).toBe("attest");
    expect(decide({ record: rolled(), disk: dataWith({ held: 2 }), roll: mine })).toBe(
      "wait:rollCall",
    );
    for (const disk of [blank, raw, lost, blankWith({ intent })]) {
      expect(decide({ record: rolled(), disk })).toBe("attest");
      const blanks = { ...roll, attestations: [attestation("m1")] };
      expect(decide({ record: rolled(), disk, roll: blanks })).toBe("wait:rollCall");
    }
  });
});

describe("a blank volume without a record to go by", () => {
  it("waits while it cannot be read", () => {
    for (const disk of [blank, raw, lost]) {
      expect(decide({ disk, record: unreachable })).toBe("wait:record");
      expect(decide({ disk, record: unreachable, live: { ...live, quorum: true } })).toBe(
        "wait:record",
      );
    }
  });

  it("creates it only as an initial member, if there never was one and no other member answers", () => {
    expect(decide({ disk: blank, record: absent })).toBe("createRecord");
    expect(decide({ disk: raw, record: absent })).toBe("createRecord");
    const answers = { ...live, someoneAnswers: true };
    expect(decide({ disk: blank, record: absent, live: answers })).toBe("wait:etcdWithoutRecord");
    const self = { ...facts().self, firstMember: false };
    expect(decide({ disk: blank, record: absent, self })).toBe("wait:firstMembers");
  });

  it("that was in use forms nothing", () => {
    const setAside: SetAsideDataDir[] = [{ folder: "set-aside-1-x", generation: 1 }];
    for (const disk of [lost, blankWith({ intent }), blankWith({ setAside })]) {
      expect(decide({ disk, record: absent })).toBe("wait:record");
    }
  });
});

describe("a blank volume in an open generation", () => {
  const quorum = { ...live, quorum: true };

  it("forms as one of initial, once; afterwards it has lost its data", () => {
    for (const joined of [[], ["m2"], ["m2", "m3"]]) {
      const view = present({ joined, formed: false });
      expect(decide({ disk: blank, record: view })).toBe("formFirst");
      expect(decide({ disk: raw, record: view })).toBe("formFirst");
    }
    expect(decide({ disk: blank, record: present({ joined: ["m1"], formed: false }) })).toBe(
      "report",
    );
  });

  it("goes on with a start that was interrupted before etcd ever ran on this volume", () => {
    expect(decide({ disk: blankWith({ intent }), record: present({ joined: ["m1"] }) })).toBe(
      "formFirst",
    );
    // The marker comes right after the put; etcd still has not run while the intent is there.
    const disk = blankWith({ intent, marker: marker() });
    expect(decide({ disk, record: present({ joined: ["m1"] }) })).toBe("formFirst");
  });

  it.each([
    ["another volume", { ...intent, volumeId: volumes.m2 }],
    ["another member", { ...intent, member: "m2" }],
  ])("ignores an intent of %s", (_, other) => {
    expect(decide({ disk: blankWith({ intent: other }) })).toBe("report");
  });

  it("with what an older generation left is cleared first", () => {
    const view = present({ generation: 2, joined: [] });
    expect(decide({ disk: blankWith({ intent }), record: view })).toBe("setAside");
    expect(decide({ disk: lost, record: view })).toBe("setAside");
  });

  it("with data of this generation set aside never forms or restores", () => {
    const disk = blankWith({ setAside: [{ folder: "set-aside-1-x", generation: 1 }] });
    expect(decide({ disk, record: present({ joined: [] }) })).toBe("report");
    const older = present({ generation: 2, joined: [] });
    expect(decide({ disk, record: older })).toBe("formFirst");
  });

  it("whose marker has no log never forms: it re-joins, or takes part in a roll call", () => {
    for (const disk of [lost, blank]) {
      expect(decide({ disk, live: quorum })).toBe("rejoin");
      expect(decide({ disk })).toBe("report");
    }
    expect(decide({ disk: lost, record: present({ joined: [] }) })).toBe("report");
  });

  it("restores where the generation began with a source, unless that cannot be read", () => {
    const view = present({ joined: [], source: snapshot, formed: false });
    expect(decide({ disk: blank, record: view })).toBe("restore");
    expect(decide({ disk: blankWith({ intent }), record: view })).toBe("restore");
    expect(decide({ disk: lost, record: view })).toBe("report");
    const unreadable = { ...roll, unreadable: [snapshot.sha256] };
    expect(decide({ disk: blank, record: view, roll: unreadable })).toBe("report");
    expect(decide({ disk: blank, record: view, roll: unreadable, live: quorum })).toBe("rejoin");
  });

  it("of a member that is not in initial never forms", () => {
    const view = present({ initial: ["m2", "m3"], joined: ["m2", "m3"] });
    expect(decide({ disk: blank, record: view })).toBe("report");
    expect(decide({ disk: blank, record: view, live: quorum })).toBe("rejoin");
  });

  it("takes its report back before it re-joins", () => {
    const reported = { ...roll, reports: [report("m1", "blank")] };
    expect(decide({ disk: blank, live: quorum, roll: reported })).toBe("report");
  });

  it("of a leaving member does not re-join", () => {
    const roster = record().roster.map((entry) => ({ ...entry, leaving: true }));
    expect(decide({ disk: blank, record: present({ roster }), live: quorum })).toBe("wait:leaving");
  });

  it("is never formatted under an id that the member has put to use; another volume is", () => {
    const used = record().roster.map((entry) => ({ ...entry, used: true }));
    for (const joined of [[], ["m1"]]) {
      expect(decide({ disk: raw, record: present({ roster: used, joined }), live: quorum })).toBe(
        "refuse",
      );
      expect(decide({ disk: blank, record: present({ roster: used }), live: quorum })).toBe(
        "rejoin",
      );
    }
    const other = used.map((entry) => ({ ...entry, volumeId: "vol-0000000f" }));
    expect(decide({ disk: raw, record: present({ roster: other }), live: quorum })).toBe("rejoin");
    // A member that entered the roster is in joined, and its volume is new.
    expect(decide({ disk: raw, record: present(), live: quorum })).toBe("rejoin");
  });

  it("is not attested as blank either: its data may be there, behind a file system that cannot be read", () => {
    const used = record().roster.map((entry) => ({ ...entry, used: true }));
    for (const phase of ["open", "rollCall"] as const) {
      const lostSight = { disk: raw, record: present({ roster: used, phase }) };
      expect(decide(lostSight)).toBe("refuse");
    }
  });

  it("of a later generation is refused: an old record was put back", () => {
    for (const disk of [
      blankWith({ intent: { ...intent, generation: 2 } }),
      blankWith({ marker: marker({ generation: 2 }) }),
    ]) {
      expect(decide({ disk, record: present({ joined: [] }), live: quorum })).toBe("refuse");
    }
  });

  it("on which etcd was started is left alone until there is a log, except for a roll call", () => {
    const starting = { ...live, running: true };
    expect(decide({ disk: blankWith({ intent }), live: starting })).toBe("wait:starting");
    expect(decide({ disk: lost, live: { ...starting, quorum: true } })).toBe("wait:starting");
    expect(decide({ disk: lost, live: starting, record: rolled() })).toBe("attest");
    expect(
      decide({ disk: lost, live: starting, record: present({ generation: 2, joined: [] }) }),
    ).toBe("setAside");
  });

  it("on another volume than the recorded one counts as joined", () => {
    const roster = record().roster.map((entry) => ({ ...entry, volumeId: "vol-0000000f" }));
    expect(decide({ disk: raw, record: present({ roster, joined: [] }) })).toBe("report");
    expect(decide({ disk: blankWith({ intent }), record: present({ roster }), live: quorum })).toBe(
      "rejoin",
    );
  });
});

describe("a record that cannot be right: this machine's own etcd has a quorum", () => {
  const alive = { ...running, ownCluster: "alive" } as const;
  const elsewhere = record().roster.map((entry) => ({ ...entry, volumeId: "vol-0000000f" }));
  const wrong: readonly (readonly [string, Partial<ClusterRecord>])[] = [
    ["another cluster's", { clusterUid: otherUid }],
    ["a later generation", { generation: 2, epoch: 3, joined: [] }],
    ["another volume", { roster: elsewhere }],
    ["no place for this member", { roster: record().roster.slice(1) }],
  ];

  it.each(wrong)(
    "%s: its last correct content is restored, and no data is set aside",
    (_, changes) => {
      const lastGood = record({ epoch: 7 });
      const action = nextAction(facts({ record: present(changes), live: alive, lastGood }));
      expect(action).toMatchObject({ kind: "correctRecord", record: record(changes), lastGood });
    },
  );

  it.each(wrong)(
    "%s: without a known correct content it is refused, and etcd continues",
    (_, changes) => {
      expect(decide({ record: present(changes), live: alive })).toBe("refuse");
    },
  );

  it("an old record, and an epoch after which there is no other", () => {
    const disk = dataWith({ marker: marker({ generation: 2 }) });
    const lastGood = record({ generation: 2 });
    expect(decide({ disk, live: alive, lastGood })).toBe("correctRecord");
    const last = present({ epoch: Number.MAX_SAFE_INTEGER });
    expect(decide({ record: last, live: alive, lastGood: record() })).toBe("correctRecord");
    expect(decide({ record: present({ epoch: 9 }), live: alive, lastGood: record() })).toBe("idle");
  });
});
