/**
 * Kills `pulumi up` at many points, and checks that the next run ends with one cluster and no
 * orphans.
 */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { EC2 } from "@aws-sdk/client-ec2";
import { followEventLog } from "../../../lab/cli/pulumiUp.ts";
import { takeLabInventory } from "../../../lab/machines/inventory.ts";
import {
  labEnvironment,
  make,
  must,
  pointSdkAt,
  repairState,
  repository,
  run,
  stateLines,
  status,
} from "../lab/support.ts";

/**
 * `pulumi up` is killed with SIGKILL again and again, each time when the engine has announced one
 * more create and its provider has been asked for it: every so many creates on the way through the
 * event log, and at the first remote commands. After each kill `state repair` releases the dead
 * lock and deals with the orphans; the next `up` goes on. What stands at the end must be one
 * cluster with nothing twice. Only finished creates count, so that every run gets further.
 */
const createsBetweenKills = 10;

/**
 * How often a remote command, while it waits for machines or bootstraps them, is where the kill
 * falls.
 */
const killsInCommands = 3;

/** The engine's events that this test reads. */
interface EngineEvent {
  readonly resourcePreEvent?: { readonly metadata: Step };
  readonly resOutputsEvent?: { readonly metadata: Step };
}

interface Step {
  readonly op: string;
  readonly type: string;
}

/**
 * The type of the resource inside whose create `pulumi up` was killed, or how it ended when it was
 * not.
 */
type Ending =
  { readonly killedIn: string } | { readonly code: number | null; readonly output: string };

/** The process of the lab's aws provider under a running engine. */
async function awsProviderOf(pulumi: number): Promise<number> {
  const found = await must("pgrep", [
    "--parent",
    String(pulumi),
    "--full",
    "providers/aws/main.ts",
  ]);
  assert.match(found.stdout, /^\d+\s*$/);
  return Number(found.stdout);
}

/**
 * Starts `pulumi up` and kills it, or only its aws provider, inside the first create that the
 * caller picks.
 */
async function upKilledWhen(
  environment: Record<string, string>,
  isTheMoment: (type: string, finishedCreates: number) => boolean,
  victim: "engine" | "provider" = "engine",
  ...options: readonly string[]
): Promise<Ending> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-crash-"));
  const log = join(folder, "events.json");
  const events = followEventLog(log);
  const child = spawn("pulumi", ["up", "--yes", "--skip-preview", "--event-log", log, ...options], {
    cwd: repository,
    env: { ...process.env, ...environment, PULUMI_DEBUG_COMMANDS: "true" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
  }
  let ended = false;
  const exited = new Promise<number | null>((resolve) => {
    child.once("exit", (code) => {
      ended = true;
      resolve(code);
    });
  });
  const running = () => !ended;
  let creates = 0;
  try {
    while (running()) {
      for (const line of events.readLines()) {
        const event = JSON.parse(line) as EngineEvent;
        const finished = event.resOutputsEvent?.metadata;
        if (finished?.op === "create" && /^(aws|tls):/.test(finished.type)) creates += 1;
        const metadata = event.resourcePreEvent?.metadata;
        // Components are the engine's own; only a provider can be caught in the middle of
        // something.
        const isCreate = metadata?.op === "create" || metadata?.op === "create-replacement";
        if (!isCreate || !/^(aws|tls|command):/.test(metadata.type)) continue;
        if (!isTheMoment(metadata.type, creates)) continue;
        if (victim === "provider") {
          assert.ok(child.pid !== undefined);
          process.kill(await awsProviderOf(child.pid), "SIGKILL");
          return { code: await exited, output };
        }
        child.kill("SIGKILL");
        await exited;
        return { killedIn: metadata.type };
      }
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    return { code: await exited, output };
  } finally {
    events.remove();
    rmSync(folder, { recursive: true });
  }
}

let environment: Record<string, string> = {};

const repair = (...flags: string[]) =>
  repairState("etcd-dev", { env: environment, timeoutSeconds: 120 }, ...flags);

const etcdctl = (...args: string[]) =>
  must("etcd-cluster", ["etcdctl", "--", ...args], { env: environment });

before(async () => {
  await make("down");
  await make("up", {}, 1800);
  // Everything installed and running; now only the stack goes, so that each up below starts from
  // records.
  environment = await labEnvironment();
  pointSdkAt(environment);
  await must("pulumi", ["destroy", "--yes"], { env: environment, timeoutSeconds: 120 });
});

after(async () => {
  await make("down");
});

test("up killed inside creates all along its event log converges to one cluster with nothing twice", async (t) => {
  const kills: string[] = [];
  let inCommands = 0;
  for (;;) {
    const ending = await upKilledWhen(environment, (type, creates) => {
      if (type.startsWith("command:")) return inCommands < killsInCommands;
      return creates >= createsBetweenKills;
    });
    if (!("killedIn" in ending)) {
      assert.equal(
        ending.code,
        0,
        `the up after ${kills.length} kills failed:\n${ending.output.slice(-4000)}`,
      );
      break;
    }
    kills.push(ending.killedIn);
    if (ending.killedIn.startsWith("command:")) inCommands += 1;
    const recovered = await repair();
    t.diagnostic(`killed in ${ending.killedIn}: ${recovered.trim().split("\n").at(-1) ?? ""}`);
    assert.ok(kills.length < 40, "no end in sight");
  }
  assert.ok(kills.length >= 12, `only ${kills.length} kills: ${kills.join(" ")}`);
  assert.equal(inCommands, killsInCommands);
  const preview = await run("pulumi", ["preview", "--expect-no-changes"], {
    env: environment,
    timeoutSeconds: 120,
  });
  assert.equal(preview.code, 0, preview.stdout);
  const members = await status(environment);
  assert.deepEqual(
    members.map(({ name, health }) => [name, health]),
    [
      ["m1", "healthy"],
      ["m2", "healthy"],
      ["m3", "healthy"],
    ],
  );
});

test("replacements of members' volumes that a run has begun are taken back, and the data is there", async (t) => {
  const volumes = async () =>
    (await status(environment)).map(({ name, volumeId }) => `${name} ${volumeId}`);
  await etcdctl("put", "before", "the run");
  const before = await volumes();
  const urns = (await stateLines(environment))
    .map((line) => line.split(" ")[0] ?? "")
    .filter((urn) => urn.includes("$aws:ebs/volume:Volume::"));
  assert.equal(urns.length, 3);
  let made = 0;
  const ending = await upKilledWhen(
    environment,
    (type) => {
      if (type === "aws:ebs/volume:Volume") made += 1;
      return made === 3;
    },
    "engine",
    ...urns.flatMap((urn) => ["--replace", urn]),
  );
  assert.deepEqual(ending, { killedIn: "aws:ebs/volume:Volume" });
  const recovered = await repair("--take-back");
  t.diagnostic(recovered);
  // If EC2 had the third request before the kill, the repair names that volume, and the operator
  // deletes it.
  const VolumeId = /vol-\w+(?= is not in use; check it, then delete it)/.exec(recovered)?.[0];
  if (VolumeId !== undefined) await new EC2().deleteVolume({ VolumeId });
  await must("pulumi", ["up", "--yes"], { env: environment, timeoutSeconds: 300 });
  assert.deepEqual(await volumes(), before);
  assert.equal((await etcdctl("get", "before", "--print-value-only")).stdout.trim(), "the run");
  await must("pulumi", ["preview", "--expect-no-changes"], { env: environment });
});

test("there is one of everything: what AWS holds is what the state names", async () => {
  const orphans = await run("etcd-cluster", ["state", "repair"], {
    env: environment,
    timeoutSeconds: 120,
  });
  assert.equal(orphans.code, 4, orphans.stdout + orphans.stderr);
  assert.match(orphans.stdout, /no orphans/i);
  const record = await etcdctl("endpoint", "status", "--cluster", "--write-out=json");
  const endpoints = JSON.parse(record.stdout) as { Status: { header: { cluster_id: number } } }[];
  assert.equal(endpoints.length, 3);
  // Ids are 64-bit numbers: compared as text, because a double cannot tell neighbours apart.
  const ids = new Set([...record.stdout.matchAll(/"cluster_id":(\d+)/g)].map(([, id]) => id));
  assert.equal(ids.size, 1);
});

test("down after killed ups leaves nothing", async () => {
  const killed = await make("down", {}, 120);
  assert.equal(killed.code, 0, killed.stdout + killed.stderr);
  for (const [kind, things] of Object.entries(takeLabInventory()))
    assert.deepEqual(things, [], kind);
});

test("down after an up killed half-way, with machines booting, leaves nothing", async () => {
  await make("up", {}, 600);
  await must("pulumi", ["destroy", "--yes"], { env: environment, timeoutSeconds: 120 });
  let groups = 0;
  const ending = await upKilledWhen(environment, (type) => {
    if (type === "aws:autoscaling/group:Group") groups += 1;
    return groups === 3;
  });
  assert.deepEqual(ending, { killedIn: "aws:autoscaling/group:Group" });
  const down = await make("down", {}, 120);
  assert.equal(down.code, 0, down.stdout + down.stderr);
  for (const [kind, things] of Object.entries(takeLabInventory()))
    assert.deepEqual(things, [], kind);
});

test("down after an up that failed half-way leaves nothing", async () => {
  await make("up", {}, 600);
  await must("pulumi", ["destroy", "--yes"], { env: environment, timeoutSeconds: 120 });
  let groups = 0;
  const failed = await upKilledWhen(
    environment,
    (type) => {
      if (type === "aws:autoscaling/group:Group") groups += 1;
      return groups === 2;
    },
    "provider",
  );
  assert.ok("code" in failed && failed.code !== null && failed.code > 0, JSON.stringify(failed));
  const down = await make("down", {}, 120);
  assert.equal(down.code, 0, down.stdout + down.stderr);
  for (const [kind, things] of Object.entries(takeLabInventory()))
    assert.deepEqual(things, [], kind);
});
