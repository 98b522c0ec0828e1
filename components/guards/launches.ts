/**
 * Keeps a roll from giving up a machine whose successor is known not to launch. Members may not look
 * up their group or the key's state, so the program does. A lookup that fails blocks nothing.
 */

import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import {
  buildImageBlocker,
  formatKeptMachine,
  formatLaunchBlockers,
  listLaunchBlockers,
} from "../contract/limits/launchBlockers.ts";
import { resolveIfKnown } from "../engine/knownValues.ts";
import { abortProgram } from "../engine/refusal.ts";

/** A member's next machine, according to the launch template of this run. */
export interface PlannedMachine {
  readonly member: string;
  readonly groupName: string;
  readonly imageId: string;
  readonly instanceType: string;
  readonly keyArn: string;
  /** The tags of the member's machines that name its cluster and itself. */
  readonly ownerTags: Readonly<Record<string, string>>;
}

export class LaunchGuard {
  readonly #options: pulumi.InvokeOptions;
  readonly #region: string;
  readonly #checkedImages = new Set<string>();

  constructor(parent: pulumi.Resource, region: string) {
    this.#options = { parent };
    this.#region = region;
  }

  /** Warns once of an image that a template keeps, and that has been withdrawn since. */
  async warnOfMissingImage(imageId: string): Promise<void> {
    if (imageId === "" || this.#checkedImages.has(imageId)) return;
    this.#checkedImages.add(imageId);
    if ((await this.#isImageAvailable(imageId)) !== false) return;
    const why = formatLaunchBlockers([buildImageBlocker(imageId)]);
    await pulumi.log.warn(`A member's machine could not be replaced: ${why}.`);
  }

  /** Aborts if the member's turn would replace its machine, and no other could launch. */
  async requireSuccessor(planned: pulumi.Output<PlannedMachine>): Promise<void> {
    // A preview cannot judge, because the run itself may resume the group or enable the key.
    const next = pulumi.runtime.isDryRun() ? undefined : await resolveIfKnown(planned);
    if (next === undefined || !(await this.#isMachineOutdated(next).catch(() => false))) return;
    const [group, key, isImageAvailable] = await Promise.all([
      aws.autoscaling.getGroup({ name: next.groupName }, this.#options).catch(() => undefined),
      aws.kms.getKey({ keyId: next.keyArn }, this.#options).catch(() => undefined),
      this.#isImageAvailable(next.imageId),
    ]);
    const found = { suspendedProcesses: group?.suspendedProcesses, keyState: key?.keyState };
    const blockers = listLaunchBlockers({ ...next, ...found, isImageAvailable }, (...words) =>
      ["aws", ...words, "--region", this.#region].join(" "),
    );
    if (blockers.length === 0) return;
    abortProgram(
      `${formatKeptMachine(next.member, formatLaunchBlockers(blockers))}. The next \`pulumi up\` continues here.`,
    );
  }

  async #isMachineOutdated({ ownerTags, imageId, instanceType }: PlannedMachine): Promise<boolean> {
    const isRunning = async (filters: { name: string; values: string[] }[]): Promise<boolean> =>
      (await aws.ec2.getInstances({ instanceTags: ownerTags, filters }, this.#options)).ids.length >
      0;
    const asPlanned = [
      { name: "image-id", values: [imageId] },
      { name: "instance-type", values: [instanceType] },
    ];
    return !(await isRunning(asPlanned)) && isRunning([]);
  }

  async #isImageAvailable(imageId: string): Promise<boolean | undefined> {
    const filters = [
      { name: "image-id", values: [imageId] },
      { name: "state", values: ["available"] },
    ];
    // The provider has no other way than this text to say that it has found nothing.
    return aws.ec2.getAmi({ filters, includeDeprecated: true }, this.#options).then(
      () => true,
      (error: unknown) => (String(error).includes("returned no results") ? false : undefined),
    );
  }
}
