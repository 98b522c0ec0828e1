/** Builds the context that all parts of a cluster share: names, tags, account and safety check. */

import { setImmediate } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";

import * as aws from "../engine/aws.ts";
import { requireMockedValue } from "../engine/mockedValues.ts";
import { isMocked } from "../engine/runtime.ts";
import { listAlarmRecipientWarnings } from "../plan/changes/alarmRecipient.ts";
import { type HashedArtifactFile, resolveArtifactSources } from "../plan/machine/artifacts.ts";
import { selectDefaultEtcdVersion } from "../plan/machine/defaultVersion.ts";
import { ownerTagKeys } from "../contract/names/tags.ts";
import { readArchiveStart } from "../artifacts/archiveStart.ts";
import { locateAgentBundle, resolveArtifact } from "../artifacts/machineFiles.ts";
import { buildPhysicalNames } from "../contract/names/names.ts";
import {
  flattenSettings,
  omitSecrets,
  unresolvedOutputPlaceholder,
  type FlatSettings,
} from "../plan/settings/flatten.ts";
import type { EarlyOptions } from "../plan/settings/lateValues.ts";
import { listMemoryWarnings } from "../plan/settings/memoryWarnings.ts";
import { listDefaultTagWarnings } from "../plan/settings/defaultTags.ts";
import {
  listAccessWarnings,
  listHostKeyWarnings,
  listMismatchedNameWarnings,
} from "../plan/settings/accessWarnings.ts";
import { listUnusedSettingWarnings } from "../plan/settings/unused.ts";
import { listAdminCidrWarnings } from "../plan/settings/validateAccess.ts";
import { watchIgnoredConfig } from "../guards/ignoredConfig.ts";
import { getDefaultProviderRegion } from "../guards/providerRegion.ts";
import { ClusterRunRecords } from "../guards/runRecords.ts";
import { ChangeGuard } from "../guards/transition.ts";
import { collectRequestedSettings } from "../guards/requestedSettings.ts";
import type { CertificateIssuer } from "../resources/tlsAuthority.ts";
import { checkDeployHost, type ValidatedArgs, type ValidatedInputs } from "./checks.ts";
import { KeyRecordReader } from "../guards/keyRecord.ts";
import { checkOutputSettings, guardBastionKey } from "../guards/outputSettings.ts";
import type { ReplacementGuard } from "../guards/replacements.ts";
import { describeRun } from "../guards/runInputs.ts";

/** The inputs that every part needs, whether it is standalone or inside an `EtcdCluster`. */
export interface PartContext extends Pick<ValidatedArgs, "args"> {
  readonly options: EarlyOptions;
  readonly names: ReturnType<typeof buildPhysicalNames>;
  readonly tags: Record<string, pulumi.Input<string>>;
  /** A `dependsOn` value that fails if the safety check refuses the change. */
  readonly allowed: pulumi.Output<pulumi.Resource[]>;
}

/** Account id, partition and default tags of the AWS provider. */
export interface AwsAccountInfo {
  readonly accountId: pulumi.Output<string>;
  readonly partition: pulumi.Output<string>;
  readonly defaultTags: pulumi.Output<Readonly<Record<string, string>>>;
}

export function buildNamesAndTags({
  args,
  options,
}: ValidatedArgs): Pick<PartContext, "names" | "tags"> {
  const { clusterName, region } = options;
  return {
    names: buildPhysicalNames(clusterName, region),
    tags: { ...args.tags, [ownerTagKeys.cluster]: clusterName },
  };
}

/** The inputs that all parts of one cluster share. */
export interface ClusterContext extends PartContext, AwsAccountInfo, Pick<ValidatedInputs, "late"> {
  /** The component's logical name, which prefixes the names of its children. */
  readonly name: string;
  /** The `EtcdCluster`, or a standalone `EtcdNodeGroup`. */
  readonly component: pulumi.ComponentResource;
  /** The AWS provider's region, if it is known without a lookup. */
  readonly providerRegion: string | undefined;
  /** Whether the settings are the stack's config, and not arguments in a program. */
  readonly fromStackConfig: boolean;
  readonly transition: ChangeGuard;
  readonly records: ClusterRunRecords;
  /** Resource options for children: they and their own children wait for the safety check. */
  readonly inside: pulumi.ComponentResourceOptions;
  readonly etcdVersion: pulumi.Output<string>;
  readonly artifacts: {
    readonly node: pulumi.Output<HashedArtifactFile>;
    readonly etcd: pulumi.Output<HashedArtifactFile>;
    readonly agent: HashedArtifactFile;
  };
}

/**
 * Creates the shared context. The caller must not throw afterwards: a component whose constructor
 * fails loses its outputs in the state.
 */
export function createClusterContext(
  component: pulumi.ComponentResource,
  name: string,
  checked: ValidatedInputs,
  fromStackConfig = false,
): ClusterContext {
  const { options, late } = checked;
  let { args } = checked;
  const agent = locateAgentBundle();
  const warn = (texts: readonly string[]): void => {
    for (const text of texts) void pulumi.log.warn(text, component);
  };
  warn(listUnusedSettingWarnings(checked.args));
  warn(listAccessWarnings(options));
  if (late.paths.includes("bastion.hostKey")) {
    late.whenKnown("bastion.hostKey", (known) => {
      warn(listHostKeyWarnings(known));
    });
  }
  warn(listMemoryWarnings(options));
  // Unit tests under Pulumi's mocks connect to nothing, so a placeholder address suits them.
  if (!isMocked()) {
    const isRealAws = process.env["AWS_ENDPOINT_URL"] === undefined;
    late.whenKnown("adminCidrs", (known) => {
      warn(listAdminCidrWarnings(known, isRealAws));
    });
    args = guardBastionKey(args);
  }
  const records = new ClusterRunRecords(name, component);
  const transition = new ChangeGuard(component, (approved) =>
    records.recordBegunRun(requireMockedValue(approved, ({ accountId }) => accountId !== "")),
  );
  const allowed = transition.allowed.apply((): pulumi.Resource[] => []);
  const listIgnored = watchIgnoredConfig(name, {
    ...flattenSettings(checked.args, options),
    ...Object.fromEntries(late.paths.map((path) => [path, unresolvedOutputPlaceholder])),
  });
  // Wait for the URN: by then the program has constructed its other clusters, which may use the
  // config keys.
  component.urn.apply(() => {
    if (fromStackConfig) return;
    for (const text of listIgnored()) void pulumi.log.warn(text, component);
  });
  const inside = { parent: component, dependsOn: allowed };
  // A refused run prints nothing but its refusal. Under mocks, no run creates a topic.
  transition.allowed.apply(async () => {
    if (!isMocked()) warn(listAlarmRecipientWarnings(options.monitoring, await records.state));
  });
  const etcdVersion = transition.allowed.apply(({ shape }) => shape.etcdVersion);
  const sources = etcdVersion.apply((version) => resolveArtifactSources(options, version));
  return {
    name,
    component,
    args,
    options,
    late,
    ...buildNamesAndTags(checked),
    providerRegion: getDefaultProviderRegion(component),
    fromStackConfig,
    transition,
    records,
    allowed,
    inside,
    accountId: transition.allowed.accountId,
    partition: aws.getPartitionOutput({}, inside).partition,
    defaultTags: transition.allowed.apply(({ defaultTags }) => {
      const warnings = listDefaultTagWarnings(defaultTags, Object.keys(options.tags));
      for (const text of warnings) void pulumi.log.warn(text, component);
      return defaultTags;
    }),
    etcdVersion,
    artifacts: {
      node: sources.apply(({ node }) => resolveArtifact(node)),
      etcd: sources.apply(({ etcd }) => resolveArtifact(etcd)),
      agent,
    },
  };
}

/**
 * Starts the safety check that resolves `context.allowed`. `network` is the network's outputs from
 * the previous run, or undefined for a standalone node group, whose authority may be a new one.
 * `ofParts` has what standalone parts set beside the cluster's settings.
 */
export function startSafetyCheck(
  context: ClusterContext,
  network: Promise<object> | undefined,
  authority: CertificateIssuer,
  resourceOptions: ReplacementGuard["options"],
  ofParts: FlatSettings = {},
): void {
  const { records, args, options } = context;
  const settled = context.late.resolve(async () => (await records.state).lastCompleted?.settings);
  const { etcd: archive } = options.artifacts;
  const archiveStart = archive?.path === undefined ? "" : readArchiveStart(archive.path);
  const keyRecord = new KeyRecordReader(context.component, context.names.bucket);
  const { ledger } = authority;
  ledger.compareWith(keyRecord);
  // One turn of the event loop later, the program has called `issueClientCertificate`.
  const besideSettings = setImmediate().then(() => ({
    ...authority.describeConsumers(),
    ...ofParts,
    "agent.sha256": context.artifacts.agent.sha256,
    protect: String(resourceOptions.protect),
    retainOnDelete: String(resourceOptions.retainOnDelete),
  }));
  void besideSettings.then(() => {
    const warnings = listMismatchedNameWarnings(options, authority.listConsumerNames());
    for (const text of warnings) void pulumi.log.warn(text, context.component);
  });
  context.transition.startCheck(
    collectRequestedSettings(options, args, records.state),
    records.readState(network ?? Promise.resolve({})),
    {
      region: options.region,
      etcdVersion: options.etcdVersion,
      defaultVersion: selectDefaultEtcdVersion(archive, archiveStart),
      ownProvider: context.providerRegion === undefined,
      tagNames: Object.keys(options.tags),
      operators: options.operators,
      bootScript: settled.then((known) => known.options.machines.bootScript ?? ""),
      hasAccessControl: options.accessControl.enabled,
      ownZone: options.hostedZone === undefined,
      checkLedger: (isExpected) => ledger.checkPrevious(isExpected && network !== undefined),
      describeRun: async (version) => {
        const { options: known, unknown } = await settled;
        // Lists of subnets were sorted into zones after the validation.
        const { existingNetwork } = options;
        return describeRun(options, version, {
          settings: {
            ...omitSecrets(flattenSettings(args, { ...known, existingNetwork })),
            ...unknown,
          },
          inputs: await besideSettings,
        });
      },
      catchUp: async (stored) => keyRecord.catchUp(stored, await ledger.readStored(), options),
      hostProblems: async (version) => {
        await checkOutputSettings(args);
        return checkDeployHost(options, version);
      },
    },
  );
}
