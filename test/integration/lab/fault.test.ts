/** Tests the arguments and help of `make fault`. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseFaultSeconds, formatFaultUsage, parseFaultRequest } from "../../../lab/cli/fault.ts";
import {
  DataCorruptionKind,
  corruptDataFile,
  fileContainsValue,
} from "../../../lab/cli/fault/corruption.ts";
import { faultKinds } from "../../../lab/cli/fault/kinds.ts";
import { selectMembers, type LabMember } from "../../../lab/cli/fault/members.ts";
import { S3OutageInjector } from "../../../lab/daemon/s3Outage.ts";
import type { RawHttpRequest } from "../../../lab/front/call.ts";
import { renderDropRules } from "../../../lab/network/drops.ts";

const members: LabMember[] = ["m1", "m2", "m3"].map((name, index) => ({
  name,
  zone: `eu-central-1${"abc".charAt(index)}`,
  address: `10.42.0.${index + 1}`,
  groupName: name,
  machine: undefined,
}));

const chosen = (options: string, leader?: string): string[] =>
  selectMembers(options, members, leader).map(({ name }) => name);

test("MEMBER= takes names, all, or a role: those that have it now", () => {
  assert.deepEqual(chosen("m2"), ["m2"]);
  assert.deepEqual(chosen("m3, m1"), ["m3", "m1"]);
  assert.deepEqual(chosen("all"), ["m1", "m2", "m3"]);
  assert.deepEqual(chosen("leader", "m2"), ["m2"]);
  assert.deepEqual(chosen("follower", "m1"), ["m2"]);
  assert.deepEqual(chosen("followers", "m2"), ["m1", "m3"]);
});

test("an unknown MEMBER= is refused with the possible ones", () => {
  assert.throws(() => chosen("m9"), /there is no member m9; choose from m1, m2, m3, leader/);
  assert.throws(() => chosen("leader"), /there is no leader at the moment/);
});

test("empty variables count as not given, and SECONDS= is a whole number", () => {
  assert.deepEqual(parseFaultRequest({ KIND: "zone", MEMBER: "", HOW: "refuse" }), {
    kind: "zone",
    member: undefined,
    seconds: undefined,
    how: "refuse",
  });
  assert.equal(parseFaultSeconds(undefined), 60);
  assert.equal(parseFaultSeconds("600"), 600);
  for (const wrong of ["0", "-1", "1.5", "1m"])
    assert.throws(() => parseFaultSeconds(wrong), /SECONDS=/);
});

test("the help names every kind", () => {
  for (const kind of Object.keys(faultKinds))
    assert.match(formatFaultUsage(), new RegExp(`^  ${kind} `, "m"));
});

test("drops: one transaction, each direction apart, before connection tracking", () => {
  const drops = new Map([
    ["gate", [{ from: ["10.42.0.1"], to: ["10.42.0.2", "10.42.0.3", "10.42.0.2"] }]],
  ]);
  const rule = "    ip saddr { 10.42.0.1 } ip daddr { 10.42.0.2, 10.42.0.3 } counter drop";
  assert.equal(
    renderDropRules(drops),
    [
      "table inet lab_drops {}",
      "delete table inet lab_drops",
      "table inet lab_drops {",
      "  chain arriving {",
      "    type filter hook prerouting priority -360; policy accept;",
      rule,
      "  }",
      "  chain leaving {",
      "    type filter hook output priority -360; policy accept;",
      rule,
      "  }",
      "}",
      "",
    ].join("\n"),
  );
  assert.equal(
    renderDropRules(new Map()),
    "table inet lab_drops {}\ndelete table inet lab_drops\n",
    "nothing is left when nothing is dropped",
  );
});

test("drops: only addresses get into the rules", () => {
  for (const from of [[], ["0.0.0.0/0"], ["10.0.0.1 } accept"]]) {
    assert.throws(() => renderDropRules(new Map([["x", [{ from, to: ["10.0.0.1"] }]]])), /IPv4/);
  }
});

function request(service: string, more: Partial<RawHttpRequest> = {}): RawHttpRequest {
  const scope = `ASIAX/20260101/eu-central-1/${service}/aws4_request`;
  return {
    method: "GET",
    target: "/",
    headers: {
      authorization: `AWS4-HMAC-SHA256 Credential=${scope}, SignedHeaders=host, Signature=0`,
      "x-amz-date": "20260101T000000Z",
    },
    body: Buffer.alloc(0),
    fromMachine: true,
    sourceAddress: "10.42.0.1",
    ...more,
  };
}

test("S3 refuses exactly the chosen machines, with its own error", async () => {
  const refusals = new S3OutageInjector();
  assert.equal(refusals.tryRefuse(request("s3")), undefined);
  refusals.set(["10.42.0.1"]);
  const refused = await refusals.tryRefuse(request("s3"));
  assert.equal(refused?.status, 503);
  assert.match(refused.body.toString(), /<Code>ServiceUnavailable<\/Code>/);
  assert.equal(refusals.tryRefuse(request("ec2")), undefined);
  assert.equal(refusals.tryRefuse(request("s3", { sourceAddress: "10.42.0.2" })), undefined);
  refusals.set("all");
  assert.equal(
    (await refusals.tryRefuse(request("s3", { sourceAddress: "10.42.0.2" })))?.status,
    503,
  );
  assert.equal(refusals.tryRefuse(request("s3", { fromMachine: false })), undefined);
  refusals.set([]);
  assert.equal(refusals.tryRefuse(request("s3")), undefined);
});

const value = `written:faults/a/0/00000001:${"n".repeat(32)}`;

/**
 * A data directory with a log of which 1000 bytes are used, and a database with two copies of a
 * value of the writer.
 */
function dataDirectory(): string {
  const folder = mkdtempSync(join(tmpdir(), "etcd-damage-"));
  for (const part of ["wal", "snap"]) mkdirSync(join(folder, "member", part), { recursive: true });
  const log = Buffer.alloc(3 << 20);
  log.fill(0xaa, 0, 1000);
  writeFileSync(
    join(folder, "member/wal/0000000000000000-0000000000000000.wal"),
    Buffer.alloc(9, 1),
  );
  writeFileSync(join(folder, "member/wal/0000000000000001-0000000000000100.wal"), log);
  writeFileSync(
    join(folder, "member/snap/db"),
    `${"x".repeat(5000)}${value} and${value}${"x".repeat(99)}`,
  );
  return folder;
}

test("damage: half of the used log is cut off, or one byte of it changed; older files stay", () => {
  const folder = dataDirectory();
  const newest = join(folder, "member/wal/0000000000000001-0000000000000100.wal");
  try {
    assert.match(
      corruptDataFile(folder, DataCorruptionKind.WalFlipped),
      /changed byte 500 of 1000/,
    );
    const flipped = readFileSync(newest);
    assert.deepEqual([flipped[499], flipped[500], flipped[501]], [0xaa, 0xab, 0xaa]);
    assert.match(corruptDataFile(folder, DataCorruptionKind.WalTruncated), /at 500 of 1000 bytes/);
    assert.equal(readFileSync(newest).length, 500);
    const older = readFileSync(join(folder, "member/wal/0000000000000000-0000000000000000.wal"));
    assert.deepEqual(older, Buffer.alloc(9, 1));
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("damage: the database changes inside one value only, in every copy of it", () => {
  const folder = dataDirectory();
  const database = join(folder, "member/snap/db");
  try {
    const before = readFileSync(database);
    corruptDataFile(folder, DataCorruptionKind.DbFlipped);
    const changed = [...readFileSync(database).entries()].filter(
      ([index, byte]) => byte !== before[index],
    );
    const last = 5000 + value.length - 1;
    const other = "n".charCodeAt(0) ^ 1;
    assert.deepEqual(changed, [
      [last, other],
      [last + " and".length + value.length, other],
    ]);
    const planted = "written:fault/data:anything";
    writeFileSync(database, `${value}${planted}`);
    corruptDataFile(folder, DataCorruptionKind.DbFlipped, planted);
    assert.equal(readFileSync(database, "utf8"), `${value}written:fault/data:anythinf`);
    writeFileSync(database, planted.padEnd(3 * 2 ** 20));
    assert.deepEqual(
      [fileContainsValue(database, planted), fileContainsValue(database, value)],
      [true, false],
    );
    writeFileSync(database, "nothing of ours");
    assert.throws(
      () => corruptDataFile(folder, DataCorruptionKind.DbFlipped),
      /no value of the writer/,
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});
