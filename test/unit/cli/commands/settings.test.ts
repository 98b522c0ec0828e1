/** Tests how `settings` reads and checks what the last `pulumi up` applied. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { unknownValueMarker } from "../../../../components/contract/stored/runRecords.ts";
import {
  readAppliedSettings,
  requireWholeUpdate,
  selectSettings,
} from "../../../../scripts/cli/commands/settings.ts";

const settings = { size: "3", "endpointNames[0]": "a=b", "backup.keepDays": "30" };
const state = (begun: object, finished: object) =>
  Object.entries({ Begun: begun, Transition: finished }).map(([kind, outputs]) => ({
    urn: kind,
    type: `etcd-cluster:index:${kind}`,
    outputs: { ...outputs },
  }));

test("only a finished run's settings count", () => {
  assert.deepEqual(readAppliedSettings(state({ run: 4 }, { run: 4, settings })), settings);
  for (const finished of [{ run: 4, settings }, {}]) {
    assert.throws(() => readAppliedSettings(state({ run: 5 }, finished)), /did not finish/);
  }
  for (const older of [state({ run: 4 }, { run: 4 }), []]) {
    assert.throws(() => readAppliedSettings(older), /records no settings: run `pulumi up`/);
  }
});

test("an output shows its value, and an existing network hides the settings of a new one", () => {
  const own = { vpcCidr: "10.42.0.0/16", egress: "nat" };
  const read = (given: object, inputs: object) =>
    readAppliedSettings(state({ run: 4 }, { run: 4, settings: { ...own, ...given }, inputs }));
  assert.deepEqual(read({}, { "package.sha256": "0" }), own);
  assert.deepEqual(
    read(
      { "existingNetwork.vpcId": "(an output)", kmsKeyArn: "(an output)" },
      { "existingNetwork.vpcId": "vpc-1", kmsKeyArn: "(a secret)" },
    ),
    { "existingNetwork.vpcId": "vpc-1", kmsKeyArn: "(a secret)" },
  );
});

test("a name selects a setting or its parts, and a value checks it", () => {
  assert.deepEqual(selectSettings(settings, []), settings);
  const all = ["etcd-cluster:size=3", "backup", "endpointNames[0]=a=b"];
  assert.deepEqual(selectSettings(settings, all), settings);
  assert.deepEqual(selectSettings(settings, ["size"]), { size: "3" });
  for (const [word, message] of [
    ["size=5", /size is 3, not 5\. Change the argument/],
    ["size=", /size is 3, not \./],
    ["siz=3", /siz is not set/],
    ["=", / is not set/],
    ["backup=30", /backup has several values: name one, such as backup\.keepDays/],
  ] as const) {
    assert.throws(() => selectSettings(settings, ["size=3", word]), message);
  }
});

test("an unknown value is no setting", () => {
  const garbled = state({ run: 4 }, { run: 4, settings: { size: unknownValueMarker } });
  assert.throws(() => readAppliedSettings(garbled), /damaged.* run `etcd-cluster state repair`/);
});

test("changed settings count only after a whole, successful update", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-history-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  process.env["PATH"] = folder;
  writeFileSync(join(folder, "pulumi"), `#!/bin/sh\n/bin/cat "${folder}/$5"\n`, { mode: 0o755 });
  const stash = {
    urn: "etcd-applied",
    type: "pulumi:index:Stash",
    modified: "2026-12-01T10:00:05.9Z",
  };
  const check = (...history: object[]) => {
    writeFileSync(join(folder, "--page=1"), JSON.stringify(history.slice(0, 20)));
    writeFileSync(join(folder, "--page=2"), JSON.stringify(history.slice(20)));
    return requireWholeUpdate([stash]);
  };
  const whole = { kind: "update", result: "succeeded", endTime: "2026-12-01T10:00:05.000Z" };
  const [earlier, refresh] = [
    { ...whole, endTime: "2026-12-01T10:00:04.000Z" },
    { ...whole, kind: "refresh" },
  ];
  const withFlag = (flag: string) => ({
    ...whole,
    environment: { [`pulumi.flag.${flag}`]: "set" },
  });
  await check();
  await check(refresh, earlier);
  await check(withFlag("replace"));
  await check(...Array<object>(20).fill(withFlag("target")), whole);
  for (const partial of [
    ...["target", "target-replace", "exclude"].map(withFlag),
    { ...whole, result: "failed" },
  ]) {
    await assert.rejects(check(refresh, partial, earlier), /did not finish or left out resources/);
  }
  await requireWholeUpdate([]);
});
