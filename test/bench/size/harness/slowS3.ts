/** Limits the rate between each member's machine and S3, with the kernel's traffic control. */

import assert from "node:assert/strict";
import {
  listLabMachines,
  requireMachine,
  type LabMember,
} from "../../../../lab/cli/fault/members.ts";
import { getLabMarkers } from "../../../../lab/host/markers.ts";
import { getMachineNamespace } from "../../../../lab/machines/machines.ts";
import { labServiceAddresses } from "../../../../lab/paths.ts";
import { must, run } from "../../../e2e/lab/support.ts";

/** The queue before the limit holds this much of a second. */
const queueSeconds = 0.1;

type LiftLimit = () => Promise<unknown>;

async function limitLink(
  namespace: string,
  link: string,
  side: "src" | "dst",
  bytesPerSecond: number,
): Promise<LiftLimit> {
  const input = [
    `qdisc add dev ${link} root handle 1: htb`,
    `class add dev ${link} parent 1: classid 1:1 htb rate ${bytesPerSecond}bps quantum 65536`,
    `qdisc add dev ${link} parent 1:1 bfifo limit ${Math.round(queueSeconds * bytesPerSecond)}`,
    `filter add dev ${link} parent 1: u32 match ip ${side} ${labServiceAddresses.s3} flowid 1:1`,
  ].join("\n");
  await must("tc", ["-netns", namespace, "-batch", "-"], { input: `${input}\n` });
  // The link is gone if its machine is.
  return () => run("tc", ["-netns", namespace, "qdisc", "del", "dev", link, "root"]);
}

async function findRoute(namespace: string, to: string): Promise<{ link: string; source: string }> {
  const { stdout } = await must("ip", ["-netns", namespace, "route", "get", to]);
  const [, link = "", source = ""] = /\bdev (\S+) .*?src (\S+)/.exec(stdout) ?? assert.fail(stdout);
  return { link, source };
}

/** Limits each direction separately. */
export async function limitS3Rate(member: LabMember, bytesPerSecond: number): Promise<LiftLimit> {
  const { instanceId } = requireMachine(member);
  const machine = getMachineNamespace(instanceId);
  const { link, source } = await findRoute(machine, labServiceAddresses.s3);
  const liftUp = await limitLink(machine, link, "dst", bytesPerSecond);
  const { vpcId } = (await listLabMachines()).find((each) => each.id === instanceId) ?? {};
  const router = `${getLabMarkers().prefix}${vpcId}`;
  const liftDown = await limitLink(
    router,
    (await findRoute(router, source)).link,
    "src",
    bytesPerSecond,
  );
  return () => Promise.all([liftUp(), liftDown()]);
}
