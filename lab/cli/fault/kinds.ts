/** All kinds of faults that `make fault` and the tests can cause. */

import { randomInt } from "node:crypto";
import { InstanceNoticeKind } from "../../daemon/instanceNotices.ts";
import {
  sendInstanceNotice,
  partitionFromPeers,
  partitionFromService,
  setZonePartitioned,
  healAllFaults,
  killAgentsRepeatedly,
  killEtcd,
  killMachines,
  refuseLaunches,
  refuseS3Requests,
  serviceAddresses,
  setApiFaultSeed,
  oomKillEtcd,
  freezeEtcd,
  terminateMachines,
} from "./actions.ts";
import { ManualEtcdChange, applyManualEtcdChange } from "./manualChanges.ts";
import { expireCertificates } from "./certificates.ts";
import { advanceAgentClocks } from "./clock.ts";
import { cutMachinePower } from "./disks.ts";
import {
  nothingToUndo,
  type FaultKind,
  formatMemberNames,
  listVariantNames,
  parseFaultVariant,
  defineVariants,
  defineSingleVariant,
  type FaultEffect,
} from "./faultKind.ts";
import { delayMemberPackets } from "./packetDelay.ts";
import { findLeaderName } from "./members.ts";
import { compromiseMember } from "./hostile.ts";
import { fillDatabaseToQuota } from "./nospace.ts";
import { volumeFaultKinds } from "./volumeKinds.ts";

/** All kinds of faults, by the value of KIND=. */
export const faultKinds: Readonly<Record<string, FaultKind>> = {
  process: {
    summary: "kill -9 of etcd",
    variants: defineSingleVariant(
      "away",
      "systemd starts it again; if it was the leader, another member leads within about two seconds",
    ),
    act: async ({ members, log }) => {
      const pids = await killEtcd(members);
      log(`killed etcd of ${formatMemberNames(members)} (process ${pids.join(", ")})`);
      return nothingToUndo;
    },
  },
  stop: {
    summary: "etcd hangs (SIGSTOP) for SECONDS, then continues",
    variants: defineSingleVariant(
      "away",
      "if it was the leader, the others elect another one; it follows when it continues, or when its agent has restarted it",
    ),
    act: ({ members, log }) => {
      const resume = freezeEtcd(members);
      log(`etcd of ${formatMemberNames(members)} hangs`);
      return Promise.resolve(() => {
        resume();
        return Promise.resolve();
      });
    },
  },
  agent: {
    summary: "kill -9 of the member's agent, every few seconds for SECONDS",
    variants: defineSingleVariant(
      "none",
      "etcd is not affected; systemd starts the agent again, and it continues",
    ),
    act: ({ members, log }) => {
      log(`the agent of ${formatMemberNames(members)} is killed every few seconds`);
      return Promise.resolve(killAgentsRepeatedly(members));
    },
  },
  memory: {
    summary: "memory runs out, and the kernel kills etcd",
    variants: defineSingleVariant("away", "as `process`"),
    act: async ({ members, log }) => {
      const pids = await oomKillEtcd(members);
      log(
        `the kernel has killed etcd of ${formatMemberNames(members)} (process ${pids.join(", ")})`,
      );
      return nothingToUndo;
    },
  },
  machine: {
    summary: "the machine dies as if its host had failed",
    variants: defineSingleVariant(
      "away",
      "its group launches another one, which takes over address and volume and is the same member, with the same id",
    ),
    act: async ({ members, log }) => {
      const ids = await killMachines(members);
      log(`killed the machine of ${formatMemberNames(members)} (${ids.join(", ")})`);
      return nothingToUndo;
    },
  },
  power: {
    summary: "the machine's power fails: it dies, and data that was not synced is lost",
    variants: defineSingleVariant(
      "away",
      "as `machine`; no acknowledged write is missing, even if it happens to all members",
    ),
    act: async ({ members, log }) => {
      const ids = await cutMachinePower(members);
      log(`cut the power of ${formatMemberNames(members)} (${ids.join(", ")})`);
      return nothingToUndo;
    },
  },
  boot: {
    summary:
      "the machine dies, and for SECONDS the next one cannot reach a service, or all of them are slow",
    variants: {
      ...defineVariants(listVariantNames(serviceAddresses), {
        harm: "away",
        expect: "as `machine`, as soon as the service can be reached",
      }),
      // This fault runs alone because the lab can delay packets for only one fault at a time.
      slow: { harm: "away", expect: "as `machine`, but the boot takes longer", alone: true },
    },
    act: async ({ members, how, log }) => {
      const service = parseFaultVariant([...listVariantNames(serviceAddresses), "slow"], how);
      if (service === "slow") {
        const end = await delayMemberPackets(members, Object.values(serviceAddresses), {
          milliseconds: 500,
          lost: 10,
        });
        await killMachines(members);
        log(
          `killed the machine of ${formatMemberNames(members)}; AWS answers the next one 500 ms late, and a tenth of its packets are lost`,
        );
        return end;
      }
      await partitionFromService("boot", members, service);
      await killMachines(members);
      log(
        `killed the machine of ${formatMemberNames(members)}; ${service} is out of reach for the next one`,
      );
      return () => partitionFromService("boot", [], service);
    },
  },
  terminate: {
    summary: "an operator terminates the machine in EC2: it shuts down cleanly",
    variants: defineSingleVariant(
      "away",
      "etcd hands leadership over before it stops, and the group launches another machine",
    ),
    act: async ({ members, region, log }) => {
      const ids = await terminateMachines(members, region);
      log(`terminated the machine of ${formatMemberNames(members)} (${ids.join(", ")})`);
      return nothingToUndo;
    },
  },
  announce: {
    summary: "AWS sends a notice, and terminates the machine SECONDS later",
    variants: {
      spot: {
        harm: "away",
        expect: "leadership moves at once, and etcd stops cleanly shortly before the end",
      },
      rebalance: { harm: "none", expect: "leadership moves, and nothing else happens" },
      maintenance: { harm: "away", expect: "the machine is replaced in its turn, long before" },
    } satisfies Record<InstanceNoticeKind, FaultEffect>,
    act: async ({ members, how, seconds = 120, log }) => {
      const effect = parseFaultVariant(Object.values(InstanceNoticeKind), how);
      await sendInstanceNotice(members, effect, seconds);
      log(`announced to ${formatMemberNames(members)}: ${effect}, in ${seconds} s`);
      return nothingToUndo;
    },
  },
  ...volumeFaultKinds,
  zone: {
    summary: "the member's availability zone is cut off for SECONDS",
    variants: defineSingleVariant(
      "away",
      "the majority serves; the cut member has no quorum and changes nothing; it follows again when the zone is back",
      // Writes may block because the clients may be in the partitioned zone.
      { blocksWrites: true },
    ),
    act: async ({ members, log }) => {
      const zones = [...new Set(members.map(({ zone }) => zone))];
      for (const zone of zones) await setZonePartitioned(zone, true);
      log(`cut off ${zones.join(", ")}`);
      return async () => {
        for (const zone of zones) await setZonePartitioned(zone, false);
      };
    },
  },
  peers: {
    summary:
      "the member is cut off from the other members and from S3 for SECONDS, but keeps running",
    variants: defineSingleVariant(
      "away",
      "the majority serves; without a majority nothing happens automatically, and the wait names the silent members",
    ),
    act: async ({ members, all, log }) => {
      await partitionFromPeers("peers", members, all, true);
      log(`${formatMemberNames(members)} can reach neither the other members nor S3`);
      return () => partitionFromPeers("peers", [], all, false);
    },
  },
  link: {
    summary:
      "the member cannot reach the leader for SECONDS, or as the leader one follower; it reaches everything else",
    variants: defineSingleVariant(
      "away",
      "the majority serves; the follower catches up when the link is back",
    ),
    act: async ({ members, all, log }) => {
      const leader = await findLeaderName(all);
      const others = all.filter(({ name }) => !members.some((each) => each.name === name));
      const other = others.find(({ name }) => name === leader) ?? others[0];
      if (other === undefined) throw new Error("this fault needs another member");
      await partitionFromPeers("link", members, [other], false);
      log(`${formatMemberNames(members)} and ${other.name} cannot reach each other`);
      return () => partitionFromPeers("link", [], [], false);
    },
  },
  slow: {
    summary:
      "packets between the member and the others are delayed for SECONDS, and some are lost: HOW=<milliseconds>,<percent lost>",
    variants: defineSingleVariant(
      "away",
      "writes take longer; a leader whose heartbeats come too late is replaced; nothing else happens",
    ),
    act: async ({ members, all, how = "100,20", log }) => {
      const [, milliseconds, lost] = /^(\d{1,4}),(\d{1,2})$/.exec(how) ?? [];
      if (lost === undefined)
        throw new Error(`HOW=${how}: expected milliseconds and percent, such as 100,20`);
      const end = await delayMemberPackets(
        members,
        all.map(({ address }) => address),
        {
          milliseconds: Number(milliseconds),
          lost: Number(lost),
        },
      );
      log(
        `packets of ${formatMemberNames(members)} are delayed by ${milliseconds} ms, and ${lost} % are lost`,
      );
      return end;
    },
  },
  s3: {
    summary:
      "the member cannot reach S3 for SECONDS: packets are lost, or with HOW=refuse it answers 503",
    variants: defineVariants(["", "refuse"], {
      harm: "none",
      expect: "etcd is not affected; the next backup is late; a machine that boots now waits",
    }),
    act: async ({ members, how, log }) => {
      if (how !== undefined) {
        parseFaultVariant(["refuse"], how);
        await refuseS3Requests(members);
        log(`S3 refuses ${formatMemberNames(members)}`);
        return () => refuseS3Requests([]);
      }
      await partitionFromService("s3", members, "s3");
      log(`${formatMemberNames(members)} cannot reach S3`);
      return () => partitionFromService("s3", [], "s3");
    },
  },
  clock: {
    summary: "the clock of the member's agent is a day ahead for SECONDS, and then jumps back",
    // Counts as "away" so that no other fault hits the member: this fault needs its machine.
    variants: defineSingleVariant("away", "etcd is not affected; backups and metrics continue"),
    act: async ({ members, log }) => {
      const end = await advanceAgentClocks(members);
      log(`the clock of ${formatMemberNames(members)} is a day ahead`);
      return end;
    },
  },
  certificate: {
    summary: "the member has expired certificates for SECONDS, and its etcd restarts",
    variants: defineSingleVariant(
      "away",
      "the majority serves; the member says why it waits, and continues with valid certificates",
    ),
    act: async ({ members, environment, folder, log }) => {
      const end = await expireCertificates(members, environment, folder);
      log(`the certificates of ${formatMemberNames(members)} have expired`);
      return end;
    },
  },
  weather: {
    summary:
      "AWS's API refuses calls in bursts, lags and runs out of capacity, for SECONDS; HOW=<seed> repeats a run",
    variants: defineSingleVariant(
      "none",
      "etcd is not affected; everything that needs AWS takes longer, but succeeds",
    ),
    act: async ({ how, log }) => {
      const seed = how === undefined ? randomInt(1e9) : Number(how);
      if (!Number.isInteger(seed) || seed < 0 || seed >= 1e9) {
        throw new Error(`HOW=${how ?? ""}: expected a whole number below 1,000,000,000`);
      }
      await setApiFaultSeed(seed);
      log(`AWS's API fails at random, with seed ${seed}`);
      return () => setApiFaultSeed(undefined);
    },
  },
  launch: {
    summary: "every launch of a machine fails for lack of capacity, for SECONDS",
    variants: defineSingleVariant(
      "none",
      "running machines are not affected; a dead one is replaced afterwards",
    ),
    act: async ({ log }) => {
      await refuseLaunches(true);
      log("EC2 has no capacity in any zone");
      return () => refuseLaunches(false);
    },
  },
  nospace: {
    summary: "the database is filled up to its quota",
    variants: defineSingleVariant(
      "none",
      "etcd raises NOSPACE and refuses writes; the agents compact, defragment and disarm, and writes resume",
      { blocksWrites: true, alone: true },
    ),
    act: async ({ members, log }) => {
      const [first] = members;
      if (first !== undefined) await fillDatabaseToQuota(first, log);
      return nothingToUndo;
    },
  },
  hand: {
    summary:
      "an operator changes something with etcdctl, and undoes it after SECONDS unless the agent has undone it",
    variants: {
      remove: { harm: "lost", expect: "the member's data is set aside, and it re-joins" },
      add: {
        harm: "none",
        alone: true,
        expect:
          "the cluster keeps working; `etcd-cluster verify` and an alarm name the member, and no change is started",
      },
      auth: {
        harm: "none",
        blocksWrites: true,
        alone: true,
        expect:
          "clients without a user are refused until the leader's agent turns it off again, within about a minute",
      },
    } satisfies Record<ManualEtcdChange, FaultEffect>,
    act: async ({ members, all, how, log }) => {
      const effect = parseFaultVariant(Object.values(ManualEtcdChange), how);
      const [member] = members;
      const by = all.find(({ name, machine }) => name !== member?.name && machine !== undefined);
      if (member === undefined || by === undefined)
        throw new Error("this fault needs another member");
      const { output, undo } = await applyManualEtcdChange(effect, member, by);
      log(output);
      return undo;
    },
  },
  hostile: {
    summary:
      "an attacker controls the member for SECONDS: its agent is stopped, and its role and keys are used for everything that they allow; then it is evicted",
    variants: defineSingleVariant(
      "lost",
      "writes and the others' backups continue; a wrong cluster record is corrected within seconds; the member comes back with a new volume and id",
      { alone: true },
    ),
    act: async ({ members, region, log }) => {
      const [member] = members;
      if (member === undefined) throw new Error("this fault needs a member");
      const end = await compromiseMember(member, region, log);
      log(`${member.name} is compromised`);
      return end;
    },
  },
  heal: {
    summary: "ends all ongoing faults: partitions, API errors, stalled zones",
    variants: defineSingleVariant("none", "members that were cut off come back by themselves"),
    act: async ({ all, log }) => {
      await healAllFaults(all.map(({ zone }) => zone));
      log("all cuts are healed, and S3 answers all machines");
      return nothingToUndo;
    },
  },
};
