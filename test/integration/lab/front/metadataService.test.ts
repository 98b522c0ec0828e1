/** Tests the lab's metadata service. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { makeInterface } from "../../../support/lab/frontFixtures.ts";
import { region } from "../../../support/lab/frontSupport.ts";
import { ask, aws, face, lab, machine, site, token } from "./launchedMachines.ts";

describe("the metadata service", () => {
  test("asks for a token, bound to its address", async () => {
    await machine();
    assert.equal((await ask("GET", "/latest/meta-data/")).status, 401);
    const own = await token();
    assert.equal((await ask("GET", "/latest/meta-data/instance-id", own)).status, 200);
    const other = await makeInterface(aws, site.subnetA, site.groupId);
    assert.equal(
      (await ask("GET", "/latest/meta-data/instance-id", own, other.address)).status,
      404,
    );
    // The same address in another VPC is another machine's, or unused.
    for (const [vpc, status] of [
      [site.vpcId, 200],
      ["vpc-00000000000000000", 404],
    ] as const) {
      const answer = await ask("GET", "/latest/meta-data/instance-id", {
        ...own,
        "x-lab-vpc": vpc,
      });
      assert.equal(answer.status, status, vpc);
    }
    for (const ttl of ["0", "21601", "x"]) {
      const { status } = await ask("PUT", "/latest/api/token", {
        "x-aws-ec2-metadata-token-ttl-seconds": ttl,
      });
      assert.equal(status, 400);
    }
  });

  test("answers what cloud-init asks for", async () => {
    const id = await machine();
    const own = await token();
    const get = async (path: string): Promise<string> => {
      const { status, body } = await ask("GET", path, own);
      assert.equal(status, 200, path);
      return body;
    };
    const root = "/2021-03-23/meta-data";
    assert.equal(await get(`${root}/instance-id`), id);
    assert.equal(await get(`${root}/public-keys/`), "0=operator");
    assert.match(await get(`${root}/public-keys/0/openssh-key`), /^ssh-ed25519 /);
    assert.equal(await get(`${root}/placement/availability-zone`), "eu-central-1a");
    assert.equal(await get("/latest/user-data"), "#!/bin/sh\necho hello\n");
    const macs = await get(`${root}/network/interfaces/macs/`);
    assert.match(macs, /^[0-9a-f:]{17}\/$/);
    assert.equal(await get(`${root}/network/interfaces/macs/${macs}local-ipv4s`), face.address);
    const document = JSON.parse(await get("/latest/dynamic/instance-identity/document")) as Record<
      string,
      string
    >;
    assert.equal(document["instanceId"], id);
    assert.equal(document["region"], region);
    assert.equal((await ask("GET", `${root}/tags/instance`, own)).status, 404);
    assert.equal((await ask("GET", "/latest/nothing", own)).status, 404);
    // Every folder can be walked.
    const walk = async (path: string): Promise<void> => {
      for (const line of (await get(path)).split("\n")) {
        if (line.endsWith("/")) await walk(path + line);
        else if (!line.includes("=")) await get(path + line);
      }
    };
    await walk(`${root}/`);
  });
});

test("the metadata service shows what AWS announces, and nothing before", async () => {
  const id = await machine();
  const own = await token();
  const get = (path: string) => ask("GET", `/latest/meta-data/${path}`, own);
  const announce = async (how: string) => {
    const answer = await fetch(`${lab.lab.endpoint}/_lab/machines/${id}/announce`, {
      method: "POST",
      body: JSON.stringify({ how, seconds: 3600 }),
    });
    assert.equal(answer.status, 200, await answer.text());
  };
  assert.equal((await get("instance-life-cycle")).body, "spot");
  assert.equal((await get("autoscaling/target-lifecycle-state")).body, "InService");
  assert.equal((await get("spot/instance-action")).status, 404);
  assert.equal((await get("events/recommendations/rebalance")).status, 404);
  assert.equal((await get("events/maintenance/scheduled")).body, "[]");
  for (const how of ["rebalance", "maintenance", "spot"]) await announce(how);
  const time = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/;
  const action = JSON.parse((await get("spot/instance-action")).body) as Record<string, string>;
  assert.equal(action["action"], "terminate");
  assert.match(action["time"] ?? "", time);
  const advice = await get("events/recommendations/rebalance");
  assert.match((JSON.parse(advice.body) as { noticeTime: string }).noticeTime, time);
  const [event] = JSON.parse((await get("events/maintenance/scheduled")).body) as [
    Record<string, string>,
  ];
  assert.equal(event["Code"], "instance-retirement");
  assert.equal(event["State"], "active");
  assert.match(event["NotBefore"] ?? "", /^\d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT$/);
});
