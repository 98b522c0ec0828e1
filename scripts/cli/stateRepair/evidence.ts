/** Reads the facts from which records are rebuilt out of the resources in Pulumi's state. */

import { z } from "zod";
import { KeyAccess } from "../../../components/contract/access/accessControl.ts";
import { initialCaRotation } from "../../../components/contract/access/authorities.ts";
import type { PulumiStateResource } from "../stack/deployment.ts";
import { readResourceProperty } from "../stack/stateOutputs.ts";

export type StateResources = readonly PulumiStateResource[];

/** Selects resources by the end of their type, such as `Volume`, and by their name. */
export function selectResources(
  resources: StateResources,
  kind: string,
  name = /$/,
): PulumiStateResource[] {
  return resources.filter(({ type, urn }) => type.endsWith(`:${kind}`) && name.test(urn));
}

export const isCurrent = (resource: PulumiStateResource): boolean => resource.delete !== true;

/** Finds a resource like `selectResources`, but none that has been replaced. */
export function findResource(
  resources: StateResources,
  kind: string,
  name?: RegExp,
): PulumiStateResource | undefined {
  return selectResources(resources, kind, name).find(isCurrent);
}

/** Reads a string from a resource's property, or from a field of that property. */
export function readText(
  resource: PulumiStateResource | undefined,
  key: string,
  field?: string,
): string | undefined {
  const value = readResourceProperty(resource, key);
  return z
    .string()
    .safeParse(field === undefined ? value : Reflect.get(Object(value) as object, field)).data;
}

/** The fields that are needed of a member's desired state, whichever release wrote it. */
const desiredStateSchema = z.object({
  member: z.string(),
  zone: z.string(),
  address: z.string(),
  volume: z.object({ id: z.string(), sizeGiB: z.number() }),
  machine: z.object({ instanceType: z.string() }),
  artifacts: z.object({ etcd: z.object({ version: z.string() }) }),
  certificates: z.object({
    authorities: z.string(),
    roots: z.string().default(initialCaRotation),
    clientCa: z.string(),
    revoked: z.array(z.string()),
  }),
  access: z.object({
    enabled: z.boolean(),
    users: z.array(
      z.object({
        name: z.string(),
        permissions: z.array(z.object({ prefix: z.string(), access: z.enum(KeyAccess) })),
        revokedKeys: z.number().default(0),
      }),
    ),
  }),
  rebootForUpdates: z.boolean().default(false),
  metrics: z.boolean().default(true),
});

export const selectDesiredStates = (resources: StateResources): PulumiStateResource[] =>
  selectResources(resources, "BucketObjectv2", /:MemberMachine\$.*-m\d-config$/);

/** Throws if a desired state is unreadable, because skipping it could lose a revocation. */
export function readDesiredStates(
  resources: StateResources,
): z.output<typeof desiredStateSchema>[] {
  return selectDesiredStates(resources).map((each) => {
    try {
      return desiredStateSchema.parse(JSON.parse(readText(each, "content") ?? ""));
    } catch {
      // The parser's own message might quote a secret.
      throw new Error(
        `the content of ${each.urn} is unreadable, so no record can be rebuilt: import an earlier state with \`pulumi stack import\``,
      );
    }
  });
}
