/** Decides what becomes of a resource that a killed `pulumi up` was creating. */

import type { EC2 } from "@aws-sdk/client-ec2";
import type { PendingCreateResolution } from "../stack/deployment.ts";
import { orphanFindersByType, type OrphanSearch } from "./find.ts";
import { orphanRemoversByType, type OrphanRemoval } from "./remove.ts";

/** How to resolve one pending operation in Pulumi's state. */
export interface PendingOperationFix {
  readonly settlement?: PendingCreateResolution;
  readonly removals: readonly OrphanRemoval[];
  readonly text: string;
  /** Whether the case is ambiguous, so that the operator has to decide. */
  readonly open: boolean;
}

export function shortenUrn(urn: string): string {
  const [type = "", name = ""] = urn.split("::").slice(-2);
  return `${type.slice(type.lastIndexOf("$") + 1)} ${name}`;
}

/**
 * Decides how to resolve one pending create. `taken` has the state's ids of the same type only,
 * because a role and its instance profile, for example, share an id. With `--take-back` the new
 * resource is left alone: it may be a volume with data that a member created itself.
 */
export async function resolvePendingCreate(
  client: EC2,
  search: OrphanSearch,
  inState: boolean,
  taken: ReadonlySet<string>,
  takesBack: boolean,
): Promise<PendingOperationFix> {
  const { wanted, known } = search;
  const { urn, type } = wanted;
  const name = shortenUrn(urn);
  const forget: PendingCreateResolution = { kind: "forget", urn };
  const remover = orphanRemoversByType[type];
  if (remover !== undefined) {
    const removals = await remover(client, wanted, known);
    const what = removals.map((each) => each.what).join(", ");
    const text =
      removals.length === 0
        ? `${name}: was not created`
        : `${name}: remove ${what}; the next \`pulumi up\` creates it again`;
    return { settlement: forget, removals, text, open: false };
  }
  const finder = orphanFindersByType[type];
  if (finder === undefined) {
    return {
      settlement: forget,
      removals: [],
      text: `${name}: the next \`pulumi up\` repeats it`,
      open: false,
    };
  }
  const ids = (await finder(search)).filter((id) => !taken.has(id));
  const [id] = ids;
  if (id === undefined) {
    return { settlement: forget, removals: [], text: `${name}: was not created`, open: false };
  }
  if (inState && takesBack) {
    const text = `${name}: ${ids.join(", ")} is not in use; check it, then delete it`;
    return { settlement: forget, removals: [], text, open: false };
  }
  if (ids.length > 1 || inState) {
    const why = inState
      ? "the state has another resource under this name"
      : "more than one matches";
    return { removals: [], text: `${name}: ${ids.join(", ")} in AWS; ${why}`, open: true };
  }
  return {
    settlement: { kind: "adopt", urn, id },
    removals: [],
    text: `${name}: adopt ${id}`,
    open: false,
  };
}
