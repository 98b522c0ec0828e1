/**
 * Tests that `pulumi up --refresh` keeps the tags that agents put on volumes. The component's
 * `ignoreChanges` comes from a run against stand-ins, and is then given to the real AWS provider.
 */

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { z } from "zod";

import {
  hungAtTimeTagKey,
  hungOnInstanceTagKey,
  ownerTagKeys,
} from "../../../components/contract/names/tags.ts";
import { awsProviderDefinition } from "../../../lab/providers/aws/definition.ts";
import { getStateResources } from "../../../scripts/cli/stack/deployment.ts";
import { StandInStack } from "../../support/engine/standInStack.ts";
import { volumeType, type Fields } from "../../support/engine/world.ts";
import {
  createAwsClients,
  region,
  startTestLab,
  type TestLab,
} from "../../support/lab/frontSupport.ts";
import { ProviderClient } from "../../support/lab/providerClient.ts";
import { beforeRelease } from "../../support/repetitions.ts";

let stack: StandInStack;
let lab: TestLab;
let provider: ProviderClient;

async function deployAndReadIgnoredPaths(): Promise<string[]> {
  const { failed, said } = await stack.run({ size: 1 });
  assert.ok(!failed, said);
  const volume = getStateResources(await stack.exportState()).find(
    ({ type }) => type === volumeType,
  );
  return z.array(z.string()).parse(volume?.["ignoreChanges"]);
}

function tagStandInVolume(tags: Record<string, string>): void {
  const volume = [...stack.world.resources.values()].find(({ type }) => type === volumeType);
  assert.ok(volume);
  Object.assign(volume.fields["tags"] as Fields, tags);
}

/** Lists what an update would change after the tags were added outside Pulumi, and refreshed. */
async function listChangesAfterTagging(keys: string[], ignored: string[]): Promise<string[]> {
  const args = { availabilityZone: `${region}a`, size: 1, type: "gp3", tags: { Name: "m1" } };
  const created = await provider.create(volumeType, args);
  await createAwsClients(lab.lab.endpoint).ec2.createTags({
    Resources: [created.id],
    Tags: keys.map((Key) => ({ Key, Value: "1" })),
  });
  const refreshed = await provider.read(volumeType, created);
  assert.ok(refreshed);
  return Object.keys((await provider.diff(volumeType, refreshed, args, ignored)).details).sort();
}

void describe("after a refresh", beforeRelease, () => {
  before(async () => {
    [stack, lab] = await Promise.all([StandInStack.create(), startTestLab()]);
    process.env["AWS_ENDPOINT_URL"] = lab.lab.endpoint;
    provider = await ProviderClient.start(awsProviderDefinition, { region });
    await deployAndReadIgnoredPaths();
  });
  after(async () => {
    provider.stop();
    stack.remove();
    await lab.stop();
  });

  void test("a member's volume keeps the tags of a hang, and no others", async () => {
    tagStandInVolume({ [hungOnInstanceTagKey]: "i-1", [hungAtTimeTagKey]: "1" });
    const keys = [hungOnInstanceTagKey, hungAtTimeTagKey, "other"];
    assert.deepEqual(await listChangesAfterTagging(keys, await deployAndReadIgnoredPaths()), [
      "tags.other",
      "tagsAll.other",
    ]);
  });

  void test("a volume that was given up keeps all its tags", async () => {
    tagStandInVolume({ [ownerTagKeys.member]: "m1-abandoned" });
    assert.deepEqual(
      await listChangesAfterTagging(["other"], await deployAndReadIgnoredPaths()),
      [],
    );
  });
});
