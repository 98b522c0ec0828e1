/** Runs random faults and changes on one cluster under load. */

import { randomInt } from "node:crypto";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { checkEtcdMinorFlaw } from "../../../components/contract/limits/etcdVersions.ts";
import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { formatTable } from "../../../scripts/cli/terminal/table.ts";
import { waitFor } from "../../support/poll.ts";
import { faultsStack, Cluster } from "../faults/harness/cluster.ts";
import { makeFault } from "../faults/harness/kind.ts";
import { underWriter, type Made, type Stage } from "../faults/harness/scenario.ts";
import { memberNow, untilAccessIsOff } from "../faults/harness/machine.ts";
import { deleteAbandoned } from "../faults/harness/volumes.ts";
import { ownRevision } from "../faults/scenarios/recovery.ts";
import { now } from "../faults/writer/clock.ts";
import { Kept } from "../lab/kept.ts";
import { must } from "../lab/support.ts";
import { RollStack } from "../rolls/harness/stack.ts";
import {
  change,
  counted,
  nameOf,
  noTally,
  rounds,
  type Figures,
  type Round,
  type Tally,
} from "./plan.ts";
import { expectDivergenceDetected, playWithRefusedPuts } from "./refused.ts";

/**
 * Random faults, one to three at a time, and changes by `pulumi up`, on one cluster, for MINUTES.
 * SEED repeats a campaign, and goes on where it ended: the tallies are in coverage/campaign/.
 * ROUNDS ends it after that round, and FAULT names the only kinds to play. ETCD names another
 * version than the default.
 */
const minutes = Number(process.env["MINUTES"] ?? "") || 90;
const lastRound = Number(process.env["ROUNDS"] ?? "") || Infinity;
const seed = Number(process.env["SEED"] || randomInt(1, 1e9));

/** Longest way back from everything that a round can do. */
const withinSeconds = 480;

// A seed names AWS's weather too.
process.env["WEATHER"] ||= String(seed);

/** With other kinds or another version, a seed is another campaign. */
const only = process.env["FAULT"] ?? "";
const version = process.env["ETCD"] || undefined;
const tallyName = [seed, only, version].filter(Boolean).join("-");

/** Whether a transaction that etcd refuses makes the members diverge. */
const diverges = checkEtcdMinorFlaw(version ?? defaultLabEtcdVersion) !== undefined;

const tallies = new Kept<Tally>("campaign", () => tallyName);

const say = (line: string): void => {
  process.stdout.write(`   ${line}\n`);
};

/**
 * Changes a setting back and forth. A turn is refused while another member is not well, and so is
 * everything while Pulumi knows of a volume that is lost; a person puts the member's new one into
 * the state, and runs it again.
 */
async function changeSetting(stack: RollStack, how: string | undefined): Promise<void> {
  const [key, ...values] =
    how === "machines"
      ? ["etcd-cluster:instanceType", "t3.medium", "t3.small"]
      : ["etcd-cluster:backendQuotaGiB", 0.5, 0.25];
  const value = values.find((each) => each !== stack.settings[key]);
  stack.set({ [key]: value });
  await waitFor(`\`pulumi up\` with ${key} ${value ?? ""}`, 900, async () => {
    // Without deletion protection, `pulumi up` adopts nothing while an abandoned volume exists.
    await must("etcd-cluster", ["state", "adopt-volumes", "--confirm", stack.cluster.name], {
      env: stack.cluster.environment,
      timeoutSeconds: 120,
    });
    await stack.apply().catch((error: unknown) => {
      const why = /Diagnostics:.{0,1500}/s.exec(String(error))?.[0] ?? String(error);
      say(`pulumi up has failed, and is run again: ${why}`);
      throw error;
    });
    return true;
  });
  say(`pulumi up: ${key} is ${value ?? ""}`);
}

/** Plays a round. Resolves when all that it does has ended. */
async function play(
  stack: RollStack,
  { number, faults, next }: Round,
  stage: Stage,
): Promise<Made> {
  const { cluster, writer } = stage;
  const before = await cluster.members();
  const at = now();
  const ends = await Promise.allSettled(
    faults.map(async ({ after, ...fault }) => {
      await sleep(after * 1000);
      if (fault.kind === change.kind) return changeSetting(stack, fault.how);
      const weather = fault.kind === "weather" ? { how: String(seed + number) } : {};
      // Another fault may be in the way: etcd removes no member without a quorum, and a roll takes
      // machines away.
      await waitFor(`a chance for ${nameOf(fault)}`, withinSeconds, () =>
        makeFault(cluster, { ...fault, ...weather }, say).then(
          () => true,
          async (error: unknown) => {
            say(`${nameOf(fault)} is not possible yet: ${String(error).slice(-200)}`);
            return sleep(5000, undefined);
          },
        ),
      );
      if (fault.how === "auth") await untilAccessIsOff(await memberNow(cluster, fault.member));
      if (!["terminate", "announce"].includes(fault.kind) || fault.how === "rebalance") return;
      // It ends later.
      const old = before.find(({ name }) => name === fault.member)?.machine?.instanceId;
      await waitFor(`another machine of ${fault.member}`, withinSeconds, async () => {
        const { machine } = await memberNow(cluster, fault.member);
        return machine === undefined || machine.instanceId === old ? undefined : true;
      });
    }),
  );
  const failed = ends.find((end) => end.status === "rejected");
  if (failed !== undefined) throw failed.reason;
  if (!next) {
    // EC2 and etcd take a moment to bring about what they were told.
    await sleep(3000);
    return { at, broken: faults.some(({ kind }) => kind === "hang") };
  }
  const gone = faults.flatMap(({ member }) => member.split(","));
  const newest = (await cluster.bucketView().backups()).at(-1)?.revision ?? 0n;
  const own = cluster.declared.filter(({ name }) => !gone.includes(name));
  const revisions = await Promise.all(own.map(({ address }) => ownRevision(writer, address)));
  return { at, survived: revisions.reduce((one, other) => (one > other ? one : other), newest) };
}

function inWords({ number, faults }: Round): string {
  const words = faults.map((fault) => `${nameOf(fault)} of ${fault.member}, ${fault.seconds} s`);
  return `round ${number}: ${words.join("; ")}`;
}

function tallyTable({ kinds, verdicts, broken, ...sums }: Tally): string {
  const rows = Object.entries(kinds).map(([name, { times, worstGapSeconds }]) => [
    name,
    String(times),
    `${worstGapSeconds.toFixed(1)} s`,
  ]);
  const times = Object.values(kinds).reduce((sum, each) => sum + each.times, 0);
  const judged = Object.entries(verdicts).map(([verdict, count]) => `${count} ${verdict}`);
  const lines = Object.entries(broken).map(([number, why]) => `round ${number}: ${why}`);
  return [
    formatTable(["fault", "times", "worst gap"], rows.sort()),
    `SEED=${sums.seed}: ${sums.rounds} rounds, ${times} faults, ${sums.acknowledged} acknowledged writes, ${sums.lost} lost, ${sums.onlyOnDestroyed} held only by what was destroyed`,
    `etcd's validators: ${judged.join(", ")}`,
    ...lines,
  ].join("\n");
}

test(`campaign SEED=${seed}`, async (context) => {
  let tally = tallies.read()[tallyName] ?? noTally(seed);
  const plan = rounds(seed, only);
  const stack = await RollStack.up({
    ...faultsStack,
    settings: { ...faultsStack.settings, ...(version && { "etcd-cluster:etcdVersion": version }) },
  });
  context.after(async () => {
    say(`\n${tallyTable(tally)}`);
    await Cluster.down(faultsStack);
  });
  if (diverges) {
    await context.test("a refused transaction: the diverged member stops, and rejoins", () =>
      expectDivergenceDetected(stack.cluster, seed),
    );
  }
  const end = now() + minutes * 60_000;
  for (const round of plan) {
    if (round.number <= tally.rounds) continue;
    if (now() > end || round.number > lastRound) break;
    say(inWords(round));
    let figures: Figures | undefined;
    let problem: string | undefined;
    await context.test(inWords(round), async (each) => {
      const line = {
        name: `campaign-${seed}-${round.number}`,
        what: inWords(round),
        then: "",
        withinSeconds,
        act: (stage: Stage) =>
          diverges
            ? play(stack, round, stage)
            : playWithRefusedPuts(stage, () => play(stack, round, stage)),
        clusters: round.next ? 2 : 1,
        served: round.served,
      } as const;
      try {
        await underWriter(line, stack.cluster, each, (result) => {
          figures = result;
        });
      } catch (error) {
        problem = String(error).slice(0, 500);
        throw error;
      }
    });
    // A member that has abandoned a volume replaces no other one for hours, unless it is deleted.
    for (const { name } of stack.cluster.declared) await deleteAbandoned(stack.cluster, name);
    tally = counted(tally, round, figures, problem);
    tallies.keep(tally);
    // What the next round would show of a cluster that did not come back is nothing new.
    if (figures === undefined) await stack.cluster.verify();
  }
});
