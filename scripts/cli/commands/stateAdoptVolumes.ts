/** `state adopt-volumes`: imports volumes that members created themselves into Pulumi's state. */

import { EC2, type Volume } from "@aws-sdk/client-ec2";
import { z } from "zod";
import { statusResponseSchema } from "../../../components/contract/api/agentResponses.ts";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import {
  exportPulumiState,
  importPulumiState,
  getStateResources,
  type PulumiCheckpoint,
  type PulumiStateResource,
} from "../stack/deployment.ts";
import { readClusterNameTag } from "../aws/fencing.ts";
import { SshSession } from "../remote/sshSession.ts";
import { parseAgentAnswer, sendAgentCommand } from "../remote/agentCalls.ts";
import {
  parseStackOutputs,
  type ClusterStackOutputs,
  getClusterName,
  findClustersByName,
  setTargetCluster,
} from "../stack/outputs.ts";
import { runPulumi } from "../stack/pulumi.ts";
import { getClusterSelection } from "../stack/selection.ts";
import { addStackFlagsToCommands } from "../stack/suggestedCommands.ts";
import {
  buildComponentType,
  deriveOutputsFromState,
  readRunRecord,
  type ClusterStateResources,
} from "../stack/stateOutputs.ts";
import { exitCodes } from "../terminal/output.ts";
import type { OperatorConfirmation } from "../stack/confirmation.ts";
import { getAwsClientConfig } from "../aws/credentials.ts";

const reportedVolumeSchema = z.object({
  volumeId: statusResponseSchema.shape.volumeId.unwrap().regex(/^vol-[0-9a-f]{8,17}$/),
});

/** The `members` output of the components in Pulumi's state. */
const memberVolumesSchema = z.array(z.looseObject({ name: z.string(), volumeId: z.string() }));

const volumeResourceType = "aws:ebs/volume:Volume";
const eniResourceType = "aws:ec2/networkInterface:NetworkInterface";

/** A volume that replaces a lost one in Pulumi's state. */
export interface VolumeAdoption {
  readonly member: string;
  readonly urn: string;
  /** Ids of the old volumes that the state still has; empty if a refresh has dropped them. */
  readonly lost: readonly string[];
  readonly used: string;
  /** Set if the state has dropped the volume, and with it the protection that it had. */
  readonly needsProtection?: true;
}

function findRecord(
  resources: ClusterStateResources,
  kind: string,
): PulumiStateResource | undefined {
  return resources.find(({ type }) => type === buildComponentType(kind));
}

/** Leaves out the `Begun` of a finished run, which has the members as they were before that run. */
function omitOutdatedRecord(resources: ClusterStateResources): ClusterStateResources {
  const begun = findRecord(resources, "Begun");
  const { run } = readRunRecord(findRecord(resources, "Transition"));
  const isFinished = run !== undefined && run === readRunRecord(begun)["run"];
  return isFinished ? resources.filter((each) => each !== begun) : resources;
}

function listRecordedVolumeIds(
  records: readonly (PulumiStateResource | undefined)[],
  member: string,
): string[] {
  return records
    .flatMap((record) => readRecordedMembers(record?.outputs))
    .flatMap((each) => (each.name === member ? [each.volumeId] : []));
}

/** Finds the members that use another volume than the one in Pulumi's state. */
export function planVolumeAdoptions(
  resources: ClusterStateResources,
  used: ReadonlyMap<string, string>,
): VolumeAdoption[] {
  const isProtected = resources.some(
    (each) => each.type === "aws:s3/bucket:Bucket" && each["retainOnDelete"] === true,
  );
  return [...used].flatMap(([member, volumeId]) => {
    const ofMember = (wanted: string) =>
      resources.find(({ type, urn }) => type === wanted && urn.endsWith(`-${member}`));
    const volume = ofMember(volumeResourceType);
    // A member's network interface has the same name and parent as its volume.
    const urn =
      volume?.urn ?? ofMember(eniResourceType)?.urn.replace(eniResourceType, volumeResourceType);
    // A run that has imported the volume and recorded its place has adopted it, even if it failed.
    const placed = listRecordedVolumeIds([findRecord(resources, "Places")], member);
    if (volume?.["importID"] === volumeId && placed.includes(volumeId)) return [];
    const known = listRecordedVolumeIds(omitOutdatedRecord(resources), member);
    const lost = [...new Set([...known, volume?.id ?? volumeId])].filter((id) => id !== volumeId);
    // Pulumi itself replaced this volume in an unfinished run, and the member has not switched yet.
    const isBehind = volume !== undefined && volume.id !== volumeId && known.includes(volumeId);
    const needsProtection = isProtected && volume === undefined;
    return urn === undefined || isBehind || (volume !== undefined && lost.length === 0)
      ? []
      : [{ member, urn, lost, used: volumeId, ...(needsProtection && { needsProtection }) }];
  });
}

/**
 * Puts the adopted volumes' ids into the state; `pulumi refresh` then fills in their properties.
 */
export function applyVolumeAdoptions(
  checkpoint: PulumiCheckpoint,
  changes: readonly VolumeAdoption[],
): PulumiCheckpoint {
  const before = getStateResources(checkpoint);
  const resources = before.map((resource) => {
    const change = changes.find(({ urn }) => urn === resource.urn);
    if (change === undefined) return updateRecordedVolumeIds(resource, changes);
    // An entry that waits for deletion must not get the id of the volume in use.
    if (resource.delete === true) return resource;
    const id = change.used;
    // With a stale `importID`, the engine would replace the volume with itself, and delete it.
    const imported = "importID" in resource && { importID: id };
    return { ...resource, id, ...imported, outputs: { ...resource.outputs, id } };
  });
  const dropped = changes.flatMap(({ urn, used, needsProtection }) => {
    const twin = before.find(
      (each) => each.urn === urn.replace(volumeResourceType, eniResourceType),
    );
    return twin === undefined || before.some((each) => each.urn === urn)
      ? []
      : [
          // Pulumi treats a resource without inputs and outputs as an import.
          {
            urn,
            type: volumeResourceType,
            custom: true,
            id: used,
            parent: twin["parent"],
            provider: twin["provider"],
            ...(needsProtection && { retainOnDelete: true }),
          },
        ];
  });
  return {
    ...checkpoint,
    deployment: { ...checkpoint.deployment, resources: [...resources, ...dropped] },
  };
}

function readRecordedMembers(
  outputs: PulumiStateResource["outputs"],
): z.infer<typeof memberVolumesSchema> {
  return memberVolumesSchema.safeParse(outputs?.["members"]).data ?? [];
}

/** Updates the volume ids in a component's outputs, which the next `pulumi up` compares against. */
function updateRecordedVolumeIds(
  resource: PulumiStateResource,
  changes: readonly VolumeAdoption[],
): PulumiStateResource {
  const members = readRecordedMembers(resource.outputs).map((each) => ({
    ...each,
    volumeId: changes.find(({ lost }) => lost.includes(each.volumeId))?.used ?? each.volumeId,
  }));
  return members.length === 0
    ? resource
    : { ...resource, outputs: { ...resource.outputs, members } };
}

/** Queries each member for its volume id. An unreachable member is skipped with a warning. */
async function queryAgentsForVolumeIds(stack: ClusterStackOutputs): Promise<Map<string, string>> {
  const session = new SshSession(stack);
  const answers = await Promise.all(
    stack.members.map(async ({ name, groupName }) => {
      const answer = parseAgentAnswer(
        await sendAgentCommand(session, name, "status", {}),
        reportedVolumeSchema,
      );
      if (typeof answer !== "string") return [[name, answer.volumeId] as const];
      process.stderr.write(`${groupName} does not report which volume it uses: ${answer}\n`);
      return [];
    }),
  );
  return new Map(answers.flat());
}

async function listClusterVolumes({ members }: ClusterStackOutputs): Promise<Volume[]> {
  const Filters = [
    { Name: `tag:${ownerTagKeys.cluster}`, Values: [await readClusterNameTag(members)] },
  ];
  const { Volumes = [] } = await new EC2(getAwsClientConfig()).describeVolumes({ Filters });
  return Volumes;
}

/**
 * Whether the volume that a member reports belongs to that member in EC2. A compromised machine
 * could name any volume, and Pulumi would change or delete it.
 */
function belongsToMember({ member, used }: VolumeAdoption, volumes: readonly Volume[]): boolean {
  return filterMemberVolumes(member, volumes).some(({ VolumeId }) => VolumeId === used);
}

function filterMemberVolumes(member: string, volumes: readonly Volume[]): Volume[] {
  return volumes.filter(({ Tags = [] }) =>
    Tags.some(({ Key, Value }) => Key === ownerTagKeys.member && Value === member),
  );
}

/**
 * Returns the member's volume if it has exactly one, and that one is attached. This is the fallback
 * when SSH is blocked.
 */
function findSoleAttachedVolume(member: string, volumes: readonly Volume[]): string | undefined {
  const [first, ...others] = filterMemberVolumes(member, volumes).filter(
    ({ State }) => State !== "deleting" && State !== "deleted" && State !== "error",
  );
  return first?.State === "in-use" && others.length === 0 ? first.VolumeId : undefined;
}

export async function runAdoptVolumesCommand(confirmation: OperatorConfirmation): Promise<number> {
  const names = new Set<string>();
  const changes: VolumeAdoption[] = [];
  let all = true;
  const checkpoint = await exportPulumiState({ secrets: true });
  for (const cluster of findClustersByName(checkpoint, getClusterSelection().cluster)) {
    const stack = parseStackOutputs(deriveOutputsFromState(cluster));
    await setTargetCluster(checkpoint, stack);
    const used = await queryAgentsForVolumeIds(stack);
    const volumes = await listClusterVolumes(stack);
    for (const { name } of stack.members) {
      const volumeId = used.get(name) ?? findSoleAttachedVolume(name, volumes);
      if (volumeId !== undefined) used.set(name, volumeId);
    }
    for (const change of planVolumeAdoptions(cluster, used)) {
      const { member, lost, used: now } = change;
      if (!belongsToMember(change, volumes)) {
        process.stderr.write(
          `${member} reports that it uses ${now}, which is not a volume of this member in EC2\n`,
        );
        all = false;
        continue;
      }
      const known = lost.length === 0 ? "none" : lost.join(" and ");
      process.stdout.write(`${member} uses ${now}; the state has ${known}\n`);
      changes.push(change);
      names.add(getClusterName(stack));
    }
    all &&= used.size === stack.members.length;
  }
  if (changes.length === 0) {
    process.stdout.write("there is nothing to adopt\n");
    return all ? 0 : 1;
  }
  if (!(await confirmation.ask([...names].join(), "adopt them"))) return exitCodes.notConfirmed;
  // Querying the members took time, so export the state again before changing it.
  await importPulumiState(applyVolumeAdoptions(await exportPulumiState(), changes));
  const targets = changes.flatMap(({ urn }) => ["--target", urn]);
  await runPulumi("refresh", "--yes", "--skip-preview", ...targets);
  process.stdout.write(addStackFlagsToCommands("adopted; now run `pulumi up`\n"));
  return all ? 0 : 1;
}
