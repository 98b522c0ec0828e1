/** Decides whether a member's next machine is known not to launch, or not to boot. */

/** What AWS says about a member's group and its launch template. An unknown fact is left out. */
export interface LaunchFacts {
  readonly groupName: string;
  readonly suspendedProcesses?: readonly string[] | undefined;
  readonly isTemplateDeleted?: boolean | undefined;
  readonly imageId?: string | undefined;
  readonly isImageAvailable?: boolean | undefined;
  readonly keyArn?: string | undefined;
  readonly keyState?: string | undefined;
}

export interface LaunchBlocker {
  readonly kind:
    | "suspended"
    | "template"
    | "image"
    | "key"
    | "missingObject"
    | "archivedObject"
    | "missingParameter";
  readonly reason: string;
  readonly remedy: string;
}

/** An object in the bucket that a machine needs to boot, and cannot read. */
export interface UnreadableObject {
  readonly key: string;
  readonly state: "missing" | "archived";
}

/** A group needs all of these to notice a terminated instance, and to launch another. */
const replacingProcesses = ["HealthCheck", "Launch", "ReplaceUnhealthy", "Terminate"];

/** The KMS commands that make a key usable again, by its state. */
const keyRepairsByState: Readonly<Record<string, readonly string[]>> = {
  Disabled: ["enable-key"],
  PendingDeletion: ["cancel-key-deletion", "enable-key"],
  PendingImport: [],
  Unavailable: [],
};

/** @param formatAws renders the words after `aws` as a command for the cluster's region */
export function listLaunchBlockers(
  {
    groupName,
    suspendedProcesses = [],
    keyArn = "",
    keyState = "",
    isTemplateDeleted,
    ...image
  }: LaunchFacts,
  formatAws: (...words: readonly string[]) => string,
): LaunchBlocker[] {
  const blockers: LaunchBlocker[] = [];
  const suspended = replacingProcesses.filter((name) => suspendedProcesses.includes(name));
  if (suspended.length > 0) {
    const flags = ["--scaling-processes", ...suspended, "--auto-scaling-group-name", groupName];
    blockers.push({
      kind: "suspended",
      reason: `its group has suspended ${suspended.join(", ")}`,
      remedy: `run \`${formatAws("autoscaling", "resume-processes", ...flags)}\``,
    });
  }
  if (isTemplateDeleted === true) {
    const remedy = "run `pulumi up --refresh`";
    blockers.push({ kind: "template", reason: "its launch template was deleted", remedy });
  }
  if (image.isImageAvailable === false) blockers.push(buildImageBlocker(image.imageId ?? ""));
  const repairs = keyRepairsByState[keyState]?.map(
    (verb) => `run \`${formatAws("kms", verb, "--key-id", keyArn)}\``,
  );
  if (repairs !== undefined) {
    blockers.push({
      kind: "key",
      reason: `its KMS key is in the state ${keyState}`,
      remedy: repairs.join(", then ") || `restore the material or the key store of ${keyArn}`,
    });
  }
  return blockers;
}

export function listBootObjectBlockers(
  bucket: string,
  objects: readonly UnreadableObject[],
  formatAws: (...words: readonly string[]) => string,
): LaunchBlocker[] {
  const listKeys = (wanted: UnreadableObject["state"]): string[] =>
    objects.flatMap(({ key, state }) => (state === wanted ? [key] : []));
  const [archived, missing] = [listKeys("archived"), listKeys("missing")];
  const blockers: LaunchBlocker[] = [];
  if (archived.length > 0) {
    // A refresh accepts any storage class, so Pulumi uploads only an object that is gone.
    const removals = archived.map((key) => `\`${formatAws("s3", "rm", `s3://${bucket}/${key}`)}\``);
    blockers.push({
      kind: "archivedObject",
      reason: `S3 has archived ${archived.join(", ")}, which it boots from`,
      remedy: `run ${removals.join(", ")}, then \`pulumi up --refresh\``,
    });
  }
  if (missing.length > 0) {
    blockers.push({
      kind: "missingObject",
      reason: `the bucket lacks ${missing.join(", ")}, which it boots from`,
      remedy: "run `pulumi up --refresh`",
    });
  }
  return blockers;
}

export function listParameterBlockers(missing: readonly string[]): LaunchBlocker[] {
  if (missing.length === 0) return [];
  const reason = `Parameter Store lacks ${missing.join(", ")}`;
  return [{ kind: "missingParameter", reason, remedy: "run `pulumi up --refresh`" }];
}

/**
 * The input of `DescribeImages`. A deprecated image still launches, but is hidden by default. With a
 * filter, an image that is gone gives an empty list, never an error.
 */
export function buildImageQuery(imageId: string): {
  Filters: { Name: string; Values: string[] }[];
  IncludeDeprecated: true;
} {
  return { Filters: [{ Name: "image-id", Values: [imageId] }], IncludeDeprecated: true };
}

/** EC2 lists a deregistered image for a short while, in that state. */
export function hasAvailableImage(answer: {
  readonly Images?: readonly { readonly State?: string | undefined }[] | undefined;
}): boolean {
  return answer.Images?.some(({ State }) => State === "available") ?? false;
}

export function buildImageBlocker(imageId: string): LaunchBlocker {
  return {
    kind: "image",
    reason: `the image ${imageId} is not available`,
    remedy: "set amiId to a current image of Debian 13, and run `pulumi up`",
  };
}

export function formatKeptMachine(member: string, why: string): string {
  return `${member} keeps its machine, because no other could launch: ${why}`;
}

export function formatLaunchBlockers(blockers: readonly LaunchBlocker[]): string {
  return blockers.map(({ reason, remedy }) => `${reason}. Remedy: ${remedy}`).join(". Also, ");
}
