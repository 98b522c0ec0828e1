/** Fault scenarios for failed uploads during recovery. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  partitionFromS3,
  abortHeldUploads,
  listHeldUploads,
  holdUploads,
  dropUploadResponses,
} from "../../../../lab/cli/fault/actions.ts";
import type { LabMember } from "../../../../lab/cli/fault/members.ts";
import { waitFor } from "../../../support/poll.ts";
import { control } from "../../lab/support.ts";
import { scenario, type Made, type Stage } from "../harness/scenario.ts";
import { dieAt, memberNow, on } from "../harness/machine.ts";
import { destroyAllBut, recoverySeconds } from "./recovery.ts";

/** How long the network to S3 is gone in the middle of an upload. */
const cutSeconds = 15;

/**
 * What goes into the bucket in a roll call: attestations, and the source of the next generation.
 */
const uploads = { attestation: "control/attestations/", source: "control/sources/" } as const;

/** Uploads of a roll call that end half-way, or get no answer. */
export function uploadScenarios(): void {
  halfWay(
    "network",
    `the network between the survivor and S3 is gone for ${cutSeconds} s`,
    async (survivor) => {
      await partitionFromS3("s3", [survivor]);
      await abortHeldUploads();
      await sleep(cutSeconds * 1000);
      await partitionFromS3("s3", []);
    },
  );
  halfWay("killed", "the survivor's agent is killed", async (survivor) => {
    await on(survivor, ["systemctl", "kill", "--signal=KILL", "agent-boot.service"]);
    await abortHeldUploads();
  });
  scenario({
    name: "rollcall-upload-unanswered",
    what: "two machines and volumes are destroyed; S3 stores the survivor's data, but every answer to that upload is lost",
    then: "the survivor finds its data in the bucket and checks the hash, instead of uploading it again",
    withinSeconds: 2 * recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      await dropUploadResponses(uploads.source);
      return (await loseMajority(stage)).made;
    },
    check: async () => {
      const lost = (await control("GET", "s3/uploads/unanswered")) as number[];
      assert.notDeepEqual(lost, [], "no answer was lost");
      assert.ok(!lost.includes(412), `an object was sent again: ${lost.join(", ")}`);
    },
  });
}

/** Destroys all machines and volumes but one follower's. */
async function loseMajority(
  stage: Stage,
  ...failpoints: string[]
): Promise<{ survivor: LabMember; made: Made }> {
  const { followers, all } = await stage.cluster.roles();
  const [survivor] = followers;
  assert.ok(survivor);
  dieAt(survivor.machine?.root ?? assert.fail(), ...failpoints);
  const doomed = all.filter((each) => each !== survivor);
  return { survivor, made: await destroyAllBut(stage, survivor, doomed) };
}

function halfWay(
  how: string,
  what: string,
  interrupt: (survivor: LabMember) => Promise<void>,
): void {
  scenario({
    name: `rollcall-upload-${how}`,
    what: `two machines and volumes are destroyed; when half of the survivor's attestation is in the bucket, and again when half of the source is, ${what}`,
    then: "nothing of the half is ever seen; it is sent again, and one generation serves",
    withinSeconds: 2 * recoverySeconds,
    clusters: 2,
    act: async (stage) => {
      const { cluster, note } = stage;
      const before = await cluster.bucketView().record();
      // Without an early source, the source is uploaded in the roll call.
      const { survivor, made } = await loseMajority(stage, "earlySource:snapshot:before");
      for (const [name, path] of Object.entries(uploads)) {
        await holdUploads(path);
        const { value: held } = await waitFor(
          `half of the survivor's ${name}`,
          recoverySeconds,
          async () => (await listHeldUploads()).find(({ address }) => address === survivor.address),
        );
        assert.equal((await cluster.bucketView().record()).generation, before.generation);
        await interrupt(await memberNow(cluster, survivor.name));
        note(`cut half-way: ${name}`, held.target.split("?")[0] ?? "");
      }
      return made;
    },
    check: async (stage) => {
      const sources = await stage.cluster.bucketView().keys(uploads.source);
      stage.note("sources in the bucket", sources.length);
    },
  });
}
