/** Previews the current program over clusters that earlier versions created. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import type { VolumeType } from "@aws-sdk/client-ec2";
import { parse, stringify } from "yaml";

import { formatUtcDay } from "../../../components/contract/stored/expiryMarker.ts";
import { mergeStackConfig } from "../../../lab/cli/stackConfig.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type TestLab,
} from "../../support/lab/frontSupport.ts";
import { RealEngine } from "../../support/lab/realEngine.ts";
import { beforeRelease } from "../../support/repetitions.ts";
import {
  bucketOf,
  pastFolder,
  readPast,
  releasedStackFile,
  type PastCluster,
  type PastState,
} from "../../fixtures/stateFixture.ts";
import { isUpTo, listIntendedChanges } from "./intendedChanges.ts";

let lab: TestLab;
let engine: RealEngine;
before(async () => {
  lab = await startTestLab();
  // A preview launches no machine, and the loop must not read moto during a reset.
  await lab.lab.loop.stop();
});
after(() => lab.stop());
beforeEach(async () => {
  engine = await RealEngine.create(lab.lab.endpoint);
});
afterEach(async () => {
  engine.remove();
  await lab.resetMoto();
});

/** One step of a preview. */
interface Step {
  readonly op: string;
  readonly urn: string;
  /** By the paths of the arguments that differ. */
  readonly detailedDiff?: Readonly<Record<string, unknown>> | null;
  readonly oldState?: State;
  readonly newState?: State;
}

interface State {
  readonly inputs?: Readonly<Record<string, unknown>>;
}

function isExpected(release: string, { op, urn, detailedDiff }: Step): boolean {
  const [type, name] = kindAndName(urn);
  return listIntendedChanges(release).some(
    (one) =>
      one.op === op &&
      one.type === type &&
      (one.names?.test(name) ?? true) &&
      Object.keys(detailedDiff ?? {}).every((path) => one.only?.includes(path) ?? true),
  );
}

/**
 * Whether a step only gives a member's next machines the boot script that syncs what it installs.
 * This compares the inputs too, because the provider's diff also lists its own defaults.
 */
function isBootScriptUpdate({ op, urn, detailedDiff, oldState, newState }: Step): boolean {
  const [type] = kindAndName(urn);
  if (op === "update" && Object.keys(detailedDiff ?? {}).join() === "launchTemplate.version")
    return true;
  const [old, now] = [oldState?.inputs ?? {}, newState?.inputs ?? {}];
  const changed = Object.keys({ ...old, ...now }).filter(
    (key) => !isDeepStrictEqual(old[key], now[key]),
  );
  return [
    "update aws:ec2/launchTemplate:LaunchTemplate userData",
    "update aws:autoscaling/group:Group launchTemplate",
  ].includes([op, type, ...changed].join(" "));
}

/** `urn:pulumi:<stack>::<project>::<parent types>$<type>::<name>` */
function kindAndName(urn: string): [string, string] {
  const [, , types = "", name = ""] = urn.split("::");
  return [types.split("$").at(-1) ?? "", name];
}

/**
 * What a member's desired state says of its etcd and of its machine: with anything else, the one
 * restarts, or the other is replaced.
 */
function rollsFor(state: State | undefined) {
  const { etcd, artifacts, certificates, machine } = JSON.parse(
    String(state?.inputs?.["content"]),
  ) as {
    readonly etcd: { readonly environment: Record<string, string> };
    readonly artifacts: { readonly etcd: unknown };
    readonly certificates: Readonly<Record<"clientCa" | "peerCa", string>>;
    readonly machine: Readonly<Record<"imageId" | "instanceType", string>>;
  };
  const { clientCa, peerCa } = certificates;
  const { imageId, instanceType } = machine;
  return { etcd, archive: artifacts.etcd, clientCa, peerCa, imageId, instanceType };
}

/** One line for the reader who decides whether a change is intended. */
function told({ op, urn, detailedDiff }: Step): string {
  return [op, ...kindAndName(urn), ...Object.keys(detailedDiff ?? {})].join(" ");
}

void describe("a new version changes no cluster by accident", () => {
  for (const file of readdirSync(pastFolder)) {
    const release = file.replace(/\.json$/, "");
    void test(`one that ${release} made`, async () => {
      // A preview does not know a document with new certificates. The test below has the default.
      const hasYearlyCertificates = isUpTo(release, "5541cc0");
      const steps = await previewOver(
        readPast(file),
        hasYearlyCertificates ? { "etcd-cluster:certificateValidityDays": 365 } : {},
      );
      const isIntended = (step: Step) =>
        isExpected(release, step) || (isUpTo(release, "61e7819") && isBootScriptUpdate(step));
      assert.deepEqual(steps.filter((step) => !isIntended(step)).map(told), []);
      const documents = steps.filter(({ urn }) => /-m\d-config$/.test(urn));
      assert.equal(documents.length, 3);
      for (const { oldState, newState } of documents) {
        const expected = rollsFor(oldState);
        if (isUpTo(release, "0bea946")) {
          // This restart is intended: etcd's own compactor can lose keys, so the agents take over.
          expected.etcd.environment["ETCD_AUTO_COMPACTION_RETENTION"] = "0";
          expected.etcd.environment["ETCD_AGENT_RETENTION_MINUTES"] = "60";
        }
        if (isUpTo(release, "ad63fc8")) {
          // So is this one: without checkpoints, a long lease never ends.
          expected.etcd.environment["ETCD_FEATURE_GATES"] =
            "CompactHashCheck=true,InitialCorruptCheck=true,LeaseCheckpoint=true,LeaseCheckpointPersist=true,StopGRPCServiceOnDefrag=true";
        }
        assert.deepEqual(rollsFor(newState), expected, "it rolls its members");
      }
    });
  }
});

void test(
  "another rootVolumeSizeGiB is for new machines: the bastion keeps its disk, which could not shrink",
  beforeRelease,
  async () => {
    const release = "5541cc0";
    const steps = await previewOver(readPast(`${release}.json`), {
      "etcd-cluster:rootVolumeSizeGiB": 10,
    });
    const templates = steps.filter(({ urn }) => urn.includes(":LaunchTemplate::"));
    assert.deepEqual(templates.map(isBootScriptUpdate), [false, false, false]);
    assert.deepEqual(
      steps
        .filter((step) => !isExpected(release, step))
        .map(({ op, urn }) => [op, ...kindAndName(urn)].join(" "))
        .sort(),
      ["aws:autoscaling/group:Group", "aws:ec2/launchTemplate:LaunchTemplate"].flatMap((type) =>
        ["m1", "m2", "m3"].map((member) => `update ${type} etcd-${member}`),
      ),
    );
  },
);

/**
 * Everything that a preview of today's program over this cluster would change, with these settings
 * changed.
 */
async function previewOver(past: PastCluster, changed: object = {}): Promise<Step[]> {
  const folder = join(engine.folder, "past");
  mkdirSync(folder);
  writeFileSync(join(folder, "Pulumi.yaml"), "name: etcd-cluster\nruntime: nodejs\n");
  const run = async (cwd: string, args: string[]) => {
    const { failed, said, answer } = await engine.pulumi(cwd, [...args, "--stack", "dev"]);
    assert.ok(!failed, said);
    return answer;
  };
  await run(folder, ["stack", "init"]);
  const salt = parse(readFileSync(join(folder, "Pulumi.dev.yaml"), "utf8")) as {
    encryptionsalt: string;
  };
  const artifacts = {
    node: { path: archive(folder, "node") },
    etcd: { path: archive(folder, "etcd") },
  };
  const state = join(folder, "state.json");
  writeFileSync(state, JSON.stringify(await settled(past, salt.encryptionsalt)));
  await run(folder, ["stack", "import", "--file", state]);
  const dev = parse(readFileSync(releasedStackFile, "utf8")) as {
    config: object;
  };
  const tracked = stringify({ ...dev, config: { ...dev.config, ...past.settings, ...changed } });
  const config = join(folder, "config.yaml");
  writeFileSync(config, mergeStackConfig(tracked, "etcd-cluster", salt.encryptionsalt, artifacts));
  const answer = await run(repositoryRoot, ["preview", "--json", "--config-file", config]);
  const { steps, changeSummary } = JSON.parse(answer) as {
    steps: Step[];
    changeSummary: Readonly<Record<string, number>>;
  };
  const { resources } = past.state.deployment;
  const { same = 0 } = changeSummary;
  assert.ok(same > resources.length / 2, `only ${same} resources were found unchanged`);
  return steps.filter(({ op }) => op !== "same");
}

/**
 * Stands for the archive that the recorded cluster has in its bucket: Node and etcd have not
 * changed.
 */
function archive(folder: string, name: string): string {
  const path = join(folder, `${name}.tar.gz`);
  writeFileSync(path, name);
  return path;
}

/** The hash by which the recorded cluster knows an archive. */
function artifactOf({ deployment }: PastState, name: string): string {
  const object = deployment.resources.find(({ urn }) => urn.endsWith(`-artifact-${name}`));
  return String(object?.inputs?.["key"]).replace("artifacts/", "");
}

const today = Date.parse(formatUtcDay(new Date().toISOString()));

/**
 * Moves a recording's dates as if its first certificate had been issued yesterday, so that none is
 * ever due for renewal. Earlier dates, such as the version of IAM's policy language, stay.
 */
function moveDatesToToday(text: string, state: PastState): string {
  const issueDays = JSON.stringify(state).match(/(?<="validityStartTime":")[\d-]+/g);
  const firstDay = issueDays?.sort()[0] ?? assert.fail("the state has no certificate");
  const shiftMs = today - 86_400_000 - Date.parse(firstDay);
  return text.replace(/(?<![\da-z-])\d{4}-\d\d-\d\d(?!\d)/g, (day) =>
    day < firstDay ? day : formatUtcDay(new Date(Date.parse(day) + shiftMs).toISOString()),
  );
}

/**
 * Gives the recorded cluster its place in this test's AWS, which chose other ids for what the
 * program looks up: volumes and prefix lists. The state's secrets are encrypted for this stack.
 */
async function settled(past: PastCluster, salt: string): Promise<object> {
  const { ec2, s3 } = createAwsClients(lab.lab.endpoint);
  const Bucket = bucketOf(past.state);
  const LocationConstraint = region;
  await s3.createBucket({ Bucket, CreateBucketConfiguration: { LocationConstraint } });
  const ids = new Map<string, string>();
  for (const { type, id = "", inputs = {} } of past.state.deployment.resources) {
    if (type !== "aws:ebs/volume:Volume") continue;
    const { availabilityZone, size, type: kind } = inputs as Record<string, string>;
    const tags = Object.entries(inputs["tags"] as Record<string, string>);
    const Tags = tags.map(([Key, Value]) => ({ Key, Value }));
    const { VolumeId = "" } = await ec2.createVolume({
      AvailabilityZone: availabilityZone,
      Size: Number(size),
      VolumeType: kind as VolumeType,
      TagSpecifications: [{ ResourceType: "volume", Tags }],
    });
    ids.set(id, VolumeId);
  }
  const { PrefixLists = [] } = await ec2.describePrefixLists({
    Filters: [{ Name: "prefix-list-name", Values: [`com.amazonaws.${region}.s3`] }],
  });
  const here = (text: string): string =>
    moveDatesToToday(text, past.state)
      .replace(
        /"hash":"[0-9a-f]+","path":"(node|etcd)\.tar\.gz"/g,
        (_all, name: string) => `"hash":"${sha256(name)}","path":"${name}.tar.gz"`,
      )
      .replaceAll(artifactOf(past.state, "node"), sha256("node"))
      .replaceAll(artifactOf(past.state, "etcd"), sha256("etcd"))
      .replace(/\bvol-[0-9a-f]+/g, (id) => ids.get(id) ?? id)
      .replace(/\bpl-[0-9a-f]+/g, PrefixLists[0]?.PrefixListId ?? "");
  for (const [Key, content] of Object.entries(past.control)) {
    const Body = here(content);
    await s3.putObject({ Bucket, Key, Body, ContentType: "application/json" });
  }
  const { version, deployment } = JSON.parse(here(JSON.stringify(past.state))) as PastState;
  const provider = { type: "passphrase", state: { salt } };
  return { version, deployment: { ...deployment, secrets_providers: provider } };
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
