/** Refuses to replace resources that hold a running cluster's data or identity. */

import * as pulumi from "@pulumi/pulumi";

import type { Problem } from "../contract/problems.ts";
import { idOf } from "../engine/lastRun.ts";
import { refuse, stop } from "../engine/refusal.ts";

/**
 * Resources that hold the data or the identity of the whole cluster, by type and the end of the name. They are never replaced while the
 * cluster exists.
 */
const ofCluster: readonly (readonly [string, RegExp])[] = [
  ["aws:ec2/vpc:Vpc", /$/],
  ["aws:ec2/securityGroup:SecurityGroup", /-members$/],
  // Not those of the copy in another region, which comes and goes with its setting.
  ["aws:kms/key:Key", /-key$/],
  ["aws:s3/bucket:Bucket", /(?<!-backup-copy-[a-z]+(-[a-z]+)+-\d+)$/],
  ["tls:index/privateKey:PrivateKey", /-(client|peer)-root$/],
];

/** The same of one member. */
const ofMember: readonly string[] = [
  "aws:ebs/volume:Volume",
  "aws:ec2/networkInterface:NetworkInterface",
  "aws:autoscaling/group:Group",
];

/**
 * Options of the resources on which the whole cluster depends. They would be deleted before they are replaced, so the engine first checks
 * everything that depends on them, and `DeletionProtection` refuses.
 */
export const foundation = { deleteBeforeReplace: true } as const;

const protectionSuffix = "-deletion-protection";

/** A resource that must not be replaced together with others. */
interface Holder {
  readonly name: string;
  /** Name of the member; undefined for the whole cluster's. */
  readonly member: string | undefined;
  readonly resource: pulumi.Resource;
}

/**
 * The last check before damage, for cases that the rules about settings do not cover, such as a new version of this package. In the
 * preview, it refuses a run that would replace the data or identity of a running cluster, or of more than one of its members.
 */
export class Replacements {
  private readonly seen: pulumi.Resource[] = [];
  private readonly holders: Holder[] = [];
  private readonly parts: Replacements[] = [];

  /** A component's options, with which this sees what is inside it. */
  watching(opts: pulumi.ComponentResourceOptions = {}): pulumi.ComponentResourceOptions {
    return { ...opts, transformations: [...(opts.transformations ?? []), this.see] };
  }

  /** Guards what others have seen as well: the parts of a cluster that are not inside its component. */
  include(parts: readonly Replacements[]): void {
    this.parts.push(...parts);
  }

  /** A transformation for the cluster's component: it sees every resource registered inside, and changes nothing. */
  private readonly see: pulumi.ResourceTransformation = ({ resource, type, name }) => {
    if (!name.endsWith(protectionSuffix)) {
      this.seen.push(resource);
    }
    const member = ofMember.includes(type) ? /-(m\d+)$/.exec(name)?.[1] : undefined;
    const isShared = ofCluster.some(([each, end]) => each === type && end.test(name));
    if (member !== undefined || isShared) {
      this.holders.push({ name, member, resource });
    }
    return undefined;
  };

  /**
   * Everything inside the component, once the network's earlier zones are known, whose subnets are constructed only then. This is a promise,
   * because the SDK looks for unknown values in all that an output holds, and resources hold each other.
   */
  async everythingAfter(zones: pulumi.Output<unknown>): Promise<pulumi.Resource[]> {
    await pulumi.runtime.serializeProperties("everything", { zones });
    return [this, ...this.parts]
      .flatMap(({ seen }) => seen)
      .filter((resource) => pulumi.CustomResource.isInstance(resource));
  }

  /**
   * Call this after everything has been constructed; resources that a program adds to the component later are its own. Rejects when too
   * many would be replaced. `members`: the names of the members at the end of the last complete run.
   */
  complete(): (living: readonly string[]) => Promise<void> {
    const holders = [this, ...this.parts].flatMap((each) => each.holders);
    return (living) => refuseReplacements(holders, living);
  }
}

async function refuseReplacements(
  holders: readonly Holder[],
  living: readonly string[],
): Promise<void> {
  // This works in a preview only. During an update, a replaced resource has an id again: see `keepVolumes`.
  if (living.length === 0 || !pulumi.runtime.isDryRun()) {
    return;
  }
  const mine = holders.filter(({ member }) => member === undefined || living.includes(member));
  const ids = await Promise.all(mine.map(({ resource }) => idOf(resource)));
  refuse(
    replacementProblems(
      mine.filter((_, index) => ids[index] === ""),
      living.length,
    ),
  );
}

/**
 * Stops a run without a preview that has created other volumes for too many members. The engine deletes the old ones only at the end of a
 * run that succeeds, so the data stays.
 */
export function keepVolumes(
  {
    living,
    volumes,
  }: { readonly living: readonly string[]; readonly volumes: Readonly<Record<string, string>> },
  members: readonly { readonly name: string; readonly volumeId: string }[],
): void {
  const names = members
    .filter(({ name, volumeId }) => name in volumes && volumes[name] !== volumeId)
    .map(({ name }) => name);
  if (names.length > 0 && names.length >= Math.min(living.length, 2)) {
    stop(
      `A run has begun to replace the volumes of ${names.join(" and ")}, which hold the data of a running cluster. The members still use the old ones.\n` +
        "    Remedy: undo what caused it, run `etcd-cluster state repair --take-back`, then `pulumi up`.",
    );
  }
}

/** What is wrong with replacing these in a cluster of `size` members. */
export function replacementProblems(
  replaced: readonly Pick<Holder, "name" | "member">[],
  size: number,
): Problem[] {
  const members = new Set(replaced.flatMap(({ member }) => member ?? []));
  return members.size < Math.min(size, 2) && replaced.every(({ member }) => member !== undefined)
    ? []
    : [
        {
          path: "the plan",
          value: [...new Set(replaced.map(({ name }) => name))],
          rule: "these would be replaced, but they hold the data or the identity of a running cluster",
          remedy:
            "`pulumi preview --diff` shows which property causes it; undo that change, or keep the version of the program with which the cluster was built",
        },
      ];
}

/**
 * Protects a cluster from being deleted, or replaced as a whole. This is a small protected resource that exists in Pulumi's state only and
 * depends on everything else:
 *
 * 1. the engine deletes dependent resources first, so it stops here before anything else is touched: in `pulumi destroy`, and when the
 * component was removed from the program. Its message names the command that allows the deletion: `pulumi state unprotect '<this
 * resource>'`.
 * 2. its value contains the ids of the VPC, the key and the bucket. Replacing one of them would replace this too, and is therefore refused,
 * even in a run without a preview.
 */
export class DeletionProtection extends pulumi.Stash {
  constructor(
    name: string,
    args: {
      /** Whether it protects. */
      enabled: boolean;
      /** Ids of the resources on which the whole cluster depends. */
      foundation: pulumi.Input<Readonly<Record<"vpcId" | "keyArn" | "bucketArn", string>>>;
      /** Everything else. */
      everything: Promise<pulumi.Resource[]>;
    },
    parent: pulumi.Resource,
  ) {
    super(
      name + protectionSuffix,
      { input: args.foundation },
      {
        parent,
        protect: args.enabled,
        dependsOn: args.everything,
        replaceOnChanges: ["input"],
      },
    );
  }
}
