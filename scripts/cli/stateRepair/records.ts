/** Finds the garbled, invalid and lost records in Pulumi's state, and plans their replacements. */

import {
  getStateResources,
  type PulumiCheckpoint,
  type PulumiStateResource,
} from "../stack/deployment.ts";
import {
  describeRecordDamage,
  recordSchemas,
  type RecordKind,
  runRecordVersion,
} from "../../../components/contract/stored/runRecords.ts";
import {
  buildComponentType,
  collectResourceSubtrees,
  findClustersInState,
  getResourceName,
  readRunRecord,
  signatureKey,
  unwrapStateSecrets,
} from "../stack/stateOutputs.ts";
import {
  findResource,
  isCurrent,
  selectDesiredStates,
  selectResources,
  type StateResources,
} from "./evidence.ts";
import { findMembersVpcId, rebuildBuilt, rebuildNetwork, rebuildPlaces } from "./rebuildLayout.ts";
import {
  describeLedgerGaps,
  listRecordedCertificates,
  listRejectedCertificates,
  rebuildLedger,
} from "./rebuildLedger.ts";
import { rebuildBegun, rebuildTransition } from "./rebuildRuns.ts";

export interface RecordRepair {
  /** The component, with the rebuilt record as its outputs. */
  readonly record: PulumiStateResource;
  /** What the user has to know about the rebuilt record. */
  readonly notes: readonly string[];
}

const isEmpty = (record: object): boolean => Object.keys(record).length === 0;

const selectComponents = (resources: StateResources, kind: string): PulumiStateResource[] =>
  resources.filter((each) => each.type === buildComponentType(kind) && isCurrent(each));

/** Finds the component of a record, or describes it anew if it was deleted from the state. */
function locateRecord(
  resources: StateResources,
  kind: RecordKind,
  parent: PulumiStateResource,
): PulumiStateResource {
  const type = buildComponentType(kind);
  const urn = `${parent.urn.split("::").slice(0, 3).join("::")}$${type}::${getResourceName(parent)}-${kind.toLowerCase()}`;
  return selectComponents(resources, kind)[0] ?? { urn, type, custom: false, parent: parent.urn };
}

/** A newer release's record is never touched. */
function isOtherVersion({ version }: Record<string, unknown>): boolean {
  return typeof version === "number" && version !== runRecordVersion;
}

/** @param wasStored whether something else in the state shows that a run has stored the record */
function isDamaged(kind: RecordKind, component: PulumiStateResource, wasStored: boolean): boolean {
  const record = readRunRecord(component);
  return isEmpty(record)
    ? wasStored
    : !isOtherVersion(record) && describeRecordDamage(recordSchemas[kind], record) !== undefined;
}

function buildRepair(
  component: PulumiStateResource,
  fields: object | undefined,
  notes: readonly string[] = [],
): RecordRepair {
  // JSON drops the fields for which there was no evidence.
  const text = JSON.stringify(fields ? { ...fields, version: runRecordVersion } : {});
  return { record: { ...component, outputs: JSON.parse(text) as Record<string, unknown> }, notes };
}

/** The resources of a cluster's `Network`; none for a node group in an existing network. */
function findNetwork(all: StateResources, cluster: StateResources): StateResources {
  const vpc = selectResources(all, "Vpc").find(({ id }) => id === findMembersVpcId(cluster));
  const component =
    selectComponents(cluster, "Network")[0] ??
    selectComponents(all, "Network").find(({ urn }) => urn === vpc?.["parent"]);
  return collectResourceSubtrees(all, [component?.urn]);
}

function planClusterRepairs(all: StateResources, cluster: StateResources): RecordRepair[] {
  const [transition] = selectComponents(cluster, "Transition");
  if (transition === undefined) return [];
  const begun = locateRecord(cluster, "Begun", transition);
  const places = locateRecord(cluster, "Places", begun);
  const [ownNetwork] = selectComponents(cluster, "Network");
  const network = findNetwork(all, cluster);
  // `Begun` is stored before any desired state. A stack transform could empty all records at once.
  const isWiped =
    cluster.includes(begun) &&
    isEmpty(readRunRecord(begun)) &&
    selectDesiredStates(cluster).length > 0;
  const hasCompleted = "completedRun" in readRunRecord(begun);
  const completedRun = recordSchemas.Transition.safeParse(readRunRecord(transition)).data?.run;
  const repairs: RecordRepair[] = [];
  if (isDamaged("Transition", transition, isWiped || hasCompleted)) {
    const fallback = hasCompleted ? rebuildPlaces(cluster, network) : undefined;
    repairs.push(buildRepair(transition, rebuildTransition(cluster, network) ?? fallback));
  }
  if (isDamaged("Begun", begun, isWiped || completedRun !== undefined)) {
    repairs.push(buildRepair(begun, rebuildBegun(cluster, completedRun)));
  }
  if (isDamaged("Places", places, isWiped)) {
    const standalone = ownNetwork ? {} : { network: rebuildNetwork(network, cluster) };
    repairs.push(buildRepair(places, { ...rebuildPlaces(cluster, network), ...standalone }));
  }
  if (ownNetwork && isDamaged("Network", ownNetwork, isWiped)) {
    repairs.push(buildRepair(ownNetwork, rebuildNetwork(network, cluster)));
  }
  return repairs;
}

function planPartRepairs(all: StateResources, clusters: readonly StateResources[]): RecordRepair[] {
  // The state does not say which node group uses an existing network, so only a sole one counts.
  const [group = [], other] = clusters.filter((each) => findNetwork(all, each).length === 0);
  return selectComponents(all, "Built")
    .filter((built) => isDamaged("Built", built, false))
    .map((built) =>
      buildRepair(
        built,
        rebuildBuilt(collectResourceSubtrees(all, [built["parent"]]), other ? [] : group),
      ),
    );
}

/** @param earlier the other repairs: a record with a version makes the program expect a ledger */
function planLedgerRepairs(
  all: StateResources,
  clusters: readonly StateResources[],
  earlier: readonly RecordRepair[],
  now: number,
): RecordRepair[] {
  const hasVersion = (component: PulumiStateResource | undefined): boolean =>
    "version" in
    readRunRecord(earlier.find(({ record }) => record.urn === component?.urn)?.record ?? component);
  return selectComponents(all, "TlsAuthority").flatMap((authority) => {
    const children = collectResourceSubtrees(all, [authority.urn]);
    const users = clusters.filter((each) => each.includes(authority)).flat();
    const issued = locateRecord(children, "Issued", authority);
    if (isOtherVersion(readRunRecord(issued))) return [];
    const ledger = rebuildLedger(authority, children, users, now);
    const wasStored =
      !isEmpty(ledger.revokedKeys) ||
      [findResource(children, "Built"), ...selectComponents(users, "Transition")].some(hasVersion);
    const recorded = new Set(listRecordedCertificates(readRunRecord(issued)).map(({ pem }) => pem));
    const lacksRevoked = listRejectedCertificates(users, now).some(({ pem }) => !recorded.has(pem));
    return lacksRevoked || isDamaged("Issued", issued, wasStored)
      ? [buildRepair(issued, ledger, describeLedgerGaps(ledger))]
      : [];
  });
}

/** Lists the strings in a value: all of them, or only those inside its secrets. */
function listStrings(value: unknown, which: "all" | "secret"): string[] {
  if (typeof value === "string") return which === "all" && value !== "" ? [value] : [];
  if (typeof value !== "object" || value === null) return [];
  if (signatureKey in value && "plaintext" in value)
    return listStrings(unwrapStateSecrets(value), "all");
  return Object.values(value).flatMap((each) => listStrings(each, which));
}

const secretSignature = "1b47061264138c4ac30d75fd1eb44270";

/** Marks the fields that repeat a secret, such as a secret `kmsKeyArn`; the import encrypts them. */
function markSecretFields(
  { record, notes }: RecordRepair,
  secrets: ReadonlySet<string>,
): RecordRepair {
  const fields = Object.entries(record.outputs ?? {}).map(([key, value]): [string, unknown] =>
    listStrings(value, "all").some((text) => secrets.has(text))
      ? [key, { [signatureKey]: secretSignature, plaintext: JSON.stringify(value) }]
      : [key, value],
  );
  return { record: { ...record, outputs: Object.fromEntries(fields) }, notes };
}

/** @param checkpoint the state, with its secrets shown */
export function planRecordRepairs(checkpoint: PulumiCheckpoint, now: number): RecordRepair[] {
  const all = getStateResources(checkpoint);
  // Collect each cluster again, to include its replaced resources that await deletion.
  const clusters = findClustersInState(checkpoint).map((cluster) =>
    collectResourceSubtrees(
      all,
      cluster.map(({ urn }) => urn),
    ),
  );
  const repairs = [
    ...clusters.flatMap((each) => planClusterRepairs(all, each)),
    ...planPartRepairs(all, clusters),
  ];
  const awsInputs = all.filter(({ type }) => type.startsWith("aws:")).map(({ inputs }) => inputs);
  const secrets = new Set(listStrings(awsInputs, "secret"));
  return [
    ...repairs.map((each) => markSecretFields(each, secrets)),
    ...planLedgerRepairs(all, clusters, repairs, now),
  ];
}

export function replaceRecords(
  checkpoint: PulumiCheckpoint,
  repairs: readonly RecordRepair[],
): PulumiCheckpoint {
  const resources = [...getStateResources(checkpoint)];
  for (const { record } of repairs) {
    const index = resources.findIndex((each) => each.urn === record.urn && isCurrent(each));
    const old = resources[index];
    if (old === undefined) resources.push(record);
    else resources[index] = { ...old, outputs: record.outputs };
  }
  return { ...checkpoint, deployment: { ...checkpoint.deployment, resources } };
}
