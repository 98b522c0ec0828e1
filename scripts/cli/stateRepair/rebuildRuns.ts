/** Rebuilds the records of a cluster's runs: `Transition` and `Begun`. */

import { parseCaRotationOrThrow } from "../../../components/contract/access/authorities.ts";
import { operatorGrantsSchema } from "../../../components/contract/stored/runRecords.ts";
import { readResourceProperty, readRunRecord } from "../stack/stateOutputs.ts";
import {
  findResource,
  isCurrent,
  readDesiredStates,
  readText,
  selectResources,
  type StateResources,
} from "./evidence.ts";
import { rebuildMembers, rebuildPlaces, rebuildResourceIds } from "./rebuildLayout.ts";

/** Picks the latest of `1`, `1+2`, `2+1`, `2`, …, so that no dropped authority is trusted again. */
function findLatestRotation(values: string[]): string | undefined {
  const rank = (value: string): number => {
    const { signer, trusted } = parseCaRotationOrThrow(value);
    return 2 * signer + (trusted[1] ?? signer);
  };
  return values.sort((a, b) => rank(a) - rank(b)).at(-1);
}

/** The newest etcd version and keys that any member may have seen. */
function findLatestVersions(cluster: StateResources) {
  const desired = readDesiredStates(cluster.filter(isCurrent));
  const generations = selectResources(cluster, "PrivateKey", /-(ssh-host|operator)-\d+$/)
    .filter(({ urn }) => !urn.includes(":TlsAuthority$"))
    .map(({ urn }) => Number(urn.split("-").at(-1)));
  return {
    etcdVersion: desired
      .map(({ artifacts }) => artifacts.etcd.version)
      .sort((a, b) => a.localeCompare(b, "en", { numeric: true }))
      .at(-1),
    certificateAuthorities: findLatestRotation(
      desired.map(({ certificates }) => certificates.authorities),
    ),
    rootAuthorities: findLatestRotation(desired.map(({ certificates }) => certificates.roots)),
    sshKeyGeneration: Math.max(1, ...generations),
  };
}

function readNumbers(resources: StateResources, kind: string, key: string): number[] {
  return selectResources(resources, kind)
    .flatMap((each) => readResourceProperty(each, key))
    .filter((each) => typeof each === "number");
}

/** Returns undefined if no member has a desired state, because then no run has completed. */
export function rebuildTransition(
  cluster: StateResources,
  network: StateResources,
): object | undefined {
  const desired = readDesiredStates(cluster.filter(isCurrent));
  const [first] = desired;
  if (first === undefined) return undefined;
  const places = rebuildPlaces(cluster, network);
  const sizes = readNumbers(cluster.filter(isCurrent), "Volume", "size");
  const reboots = desired.some(({ rebootForUpdates }) => rebootForUpdates);
  const isMonitored = findResource(cluster, "MetricAlarm") !== undefined;
  const hasLogins = findResource(cluster, "BucketObjectv2", /-m\d-logins$/) !== undefined;
  const volumes = selectResources(cluster.filter(isCurrent), "Volume", /:MemberIdentity\$/);
  return {
    ...places,
    ...findLatestVersions(cluster),
    size: places.members.length,
    volumeSizeGiB: sizes.length > 0 ? Math.max(...sizes) : first.volume.sizeGiB,
    instanceType: first.machine.instanceType,
    bastionInstanceType: readText(findResource(cluster, "Instance"), "instanceType") ?? "",
    // Both defaults keep what the members do now. With monitoring on, metrics are sent either way,
    // and only reboots and logins hint at a cluster that was created with the newer defaults.
    ...(reboots && { rebootsByDefault: true }),
    ...((!first.metrics || (isMonitored && reboots && hasLogins)) && {
      metricsFollowMonitoring: true,
    }),
    // An agent from before the logins takes no new SSH keys, and may know only one architecture.
    ...(hasLogins ? { anyProcessor: true } : { sshKeyGeneration: undefined }),
    resourceIds: rebuildResourceIds([...cluster, ...network]),
    isRebuilt: true,
    ...(volumes.some((each) => each["retainOnDelete"] !== true) && { isUnprotected: true }),
  };
}

/** Records an unfinished run with an unused number, so that the next run repeats every command. */
export function rebuildBegun(cluster: StateResources, completedRun: number | undefined): object {
  const run = 1 + Math.max(completedRun ?? 0, ...readNumbers(cluster, "Command", "triggers"));
  const { etcdVersion, ...keys } = findLatestVersions(cluster);
  const remains = readRunRecord(findResource(cluster, "Begun"));
  return {
    run,
    attempt: run,
    completedRun,
    etcdVersion,
    members: rebuildMembers(cluster),
    keys: etcdVersion === undefined ? [] : [keys],
    operatorGrants: operatorGrantsSchema.safeParse(remains["operatorGrants"]).data,
  };
}
