/** Says which settings differ between two desired states, by their names in the manual. */

import { clusterEventLimits } from "../../../../components/contract/stored/events.ts";
import type { MemberConfig } from "../../../../components/contract/stored/memberConfig.ts";
import { toCanonicalJson } from "../../../../components/contract/util/canonicalJson.ts";

type FormatValue = (value: string | number | boolean | undefined) => string;

const formatOr =
  (absent: string): FormatValue =>
  (value) =>
    String(value ?? absent);
const formatPlain = formatOr("the default");
const formatIn =
  (unitBytes: number): FormatValue =>
  (value) =>
    formatPlain(value === undefined ? value : Number(value) / unitBytes);

/**
 * The setting behind each field. Only a row with a format shows values: the others may hold
 * anything, such as a tag, a user's name or a prefix of keys. A field without a row shows its path.
 */
const settingsByField: Readonly<Record<string, readonly [name: string, format?: FormatValue]>> = {
  "access.enabled": ["accessControl.enabled", formatPlain],
  "access.passwordKeys": ["the keys of etcd's passwords"],
  "access.users": ["accessControl.users"],
  "artifacts.agent": ["the agent's release"],
  "artifacts.etcd.sha256": ["artifacts.etcd"],
  "artifacts.etcd.version": ["etcdVersion", formatPlain],
  "artifacts.node": ["artifacts.node"],
  "backup.copyDestinations": ["backup.secondRegion or backup.copyTo"],
  "backup.drillEveryHours": ["backup.drillEveryHours", formatPlain],
  "backup.everyMinutes": ["backup.everyMinutes", formatPlain],
  "backup.hasCopy": ["backup.secondRegion or backup.copyTo"],
  "backup.journalSeconds": ["backup.journalSeconds", formatOr("0")],
  "backup.keepLast": ["backup.keepLast", formatPlain],
  "certificates.agent": ["its certificates"],
  "certificates.authorities": ["certificateAuthorities", formatPlain],
  "certificates.clientCa": ["the root CAs"],
  "certificates.peer": ["its certificates"],
  "certificates.peerCa": ["the root CAs"],
  "certificates.revoked": ["the revoked certificates"],
  "certificates.roots": ["rootAuthorities", formatOr("1")],
  "certificates.server": ["its certificates"],
  "etcd.environment.ETCD_AGENT_RETENTION_MINUTES": [
    "compaction.retentionMinutes",
    formatOr("none"),
  ],
  "etcd.environment.ETCD_AGENT_RETENTION_REVISIONS": [
    "compaction.retentionRevisions",
    formatOr("none"),
  ],
  "etcd.environment.ETCD_AUTO_COMPACTION_MODE": ["the mode of etcd's own compactor", formatPlain],
  "etcd.environment.ETCD_AUTO_COMPACTION_RETENTION": [
    "the retention of etcd's own compactor",
    formatPlain,
  ],
  "etcd.environment.ETCD_ELECTION_TIMEOUT": ["electionTimeoutMs", formatPlain],
  "etcd.environment.ETCD_ENABLE_GRPC_GATEWAY": ["grpcGateway", formatPlain],
  "etcd.environment.ETCD_HEARTBEAT_INTERVAL": ["heartbeatIntervalMs", formatPlain],
  "etcd.environment.ETCD_LOG_LEVEL": ["logLevel", formatPlain],
  "etcd.environment.ETCD_MAX_REQUEST_BYTES": ["maxRequestMiB", formatIn(2 ** 20)],
  "etcd.environment.ETCD_MAX_TXN_OPS": ["maxTxnOps", formatPlain],
  "etcd.environment.ETCD_QUOTA_BACKEND_BYTES": ["backendQuotaGiB", formatIn(2 ** 30)],
  "etcd.environment.ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL": ["watchProgressSeconds", formatPlain],
  "etcd.memory.limitMiB": ["etcdMemory.limitMiB", formatPlain],
  "etcd.memory.snapshotCatchupEntries": ["etcdMemory.snapshotCatchupEntries", formatPlain],
  "etcd.memory.snapshotCount": ["etcdMemory.snapshotCount", formatPlain],
  initialMembers: ["the list of members and volumes"],
  "machine.architecture": ["the architecture", formatOr("amd64")],
  "machine.imageId": ["amiId", formatPlain],
  "machine.instanceType": ["instanceType", formatPlain],
  "machine.userDataSha256": ["the boot script"],
  maintenanceWindow: ["maintenanceWindow"],
  metrics: ["monitoring.agentMetrics", formatOr("true")],
  objectTags: ["objectTags"],
  parameters: ["the parameters of its keys"],
  rebootForUpdates: ["rebootForUpdates", formatOr("false")],
  "recovery.byEvidence": ["whether recovery's timeouts adapt"],
  "recovery.mode": ["recovery.mode", formatPlain],
  "recovery.quorumLossSeconds": ["recovery.quorumLossSeconds", formatPlain],
  "recovery.volumeLossSeconds": ["recovery.volumeLossSeconds", formatPlain],
  tags: ["tags"],
  "volume.id": ["its declared volume", formatPlain],
  "volume.iops": ["volumeIops", formatPlain],
  "volume.sizeGiB": ["volumeSizeGiB", formatPlain],
  "volume.throughputMiBps": ["volumeThroughputMiBps", formatPlain],
};

/** Lists the values by their fields. etcd 3.5 has some variables under another name. */
function listFields(value: unknown, field = ""): [string, unknown][] {
  if (field in settingsByField || typeof value !== "object" || !value || Array.isArray(value))
    return [[field, value]];
  return Object.entries(value).flatMap(([key, inner]) =>
    listFields(inner, (field && `${field}.`) + key.replace("_EXPERIMENTAL_", "_")),
  );
}

function listChangedSettings(old: MemberConfig, desired: MemberConfig): string[] {
  const [before, after] = [new Map(listFields(old)), new Map(listFields(desired))];
  const isNewVersion = old.artifacts.etcd.version !== desired.artifacts.etcd.version;
  const changes = [...new Set([...before.keys(), ...after.keys()])].sort().flatMap((field) => {
    const [from, to] = [before.get(field), after.get(field)];
    if (toCanonicalJson(from ?? null) === toCanonicalJson(to ?? null)) return [];
    const [name = field, format] = settingsByField[field] ?? [];
    // Another version of etcd implies another archive and other flags.
    if (isNewVersion && !format && /^(artifacts\.etcd|etcd\.environment)\./.test(field)) return [];
    const show = (value: unknown) => format?.(value as Parameters<FormatValue>[0]);
    return format ? `${name} from ${show(from)} to ${show(to)}` : name;
  });
  return [...new Set(changes)];
}

/** Returns the texts of as many events as it takes to name every changed setting. */
export function describeSettingChanges(old: MemberConfig, desired: MemberConfig): string[] {
  const texts: string[] = [];
  for (const change of listChangedSettings(old, desired)) {
    const joined = `${texts.at(-1) ?? ""}; ${change}`;
    if (texts.length > 0 && joined.length <= clusterEventLimits.text) texts.splice(-1, 1, joined);
    else texts.push(`changes ${change}`);
  }
  return texts;
}
