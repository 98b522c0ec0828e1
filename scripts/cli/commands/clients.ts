/** `clients`: lists each client's certificates, permissions and older keys, from Pulumi's state. */

import { X509Certificate } from "node:crypto";
import {
  operatorUserName,
  type KeyPermission,
} from "../../../components/contract/access/accessControl.ts";
import { formatUtcDay } from "../../../components/contract/stored/expiryMarker.ts";
import {
  clientLedgerSchema,
  describeRecordDamage,
} from "../../../components/contract/stored/runRecords.ts";
import { readSelectedCluster } from "../stack/outputs.ts";
import {
  collectResourceSubtrees,
  readRunRecord,
  type ClusterStateResources,
} from "../stack/stateOutputs.ts";
import { isWholeUpdateMissing } from "../stack/updateHistory.ts";
import {
  findResource,
  isCurrent,
  readDesiredStates,
  readText,
  selectResources,
} from "../stateRepair/evidence.ts";
import { listIssuedCertificates } from "../stateRepair/rebuildLedger.ts";
import { exitCodes, printJson, printProgress, printResult } from "../terminal/output.ts";
import { formatTable } from "../terminal/table.ts";
import { escapeControlCharacters } from "../terminal/untrustedText.ts";

/** A key, with its newest certificate. */
interface ClientKey {
  /** The count in `revokedClientKeys` that revokes the key. */
  readonly number: number;
  /** The program has a `current` or `expired` key, and no longer has a `valid` one. */
  readonly state: "current" | "expired" | "valid" | "revoked";
  readonly isForGateway: boolean;
  /** False if the certificate was issued too late for `revokedClientKeys` to reach it. */
  readonly isRecorded: boolean;
  readonly serialNumber: string;
  readonly expiresAt: string;
}

export interface Client {
  readonly name: string;
  /** True for the operator, and for every client while access control is off. */
  readonly hasFullAccess: boolean;
  readonly permissions: readonly KeyPermission[];
  readonly keys: readonly ClientKey[];
}

function readLedgerCertificates(authority: ClusterStateResources) {
  const record = readRunRecord(findResource(authority, "Issued"));
  const damage = describeRecordDamage(clientLedgerSchema, record);
  if (damage === undefined) return clientLedgerSchema.parse(record).certificates;
  throw new Error(
    `the record of the clients' certificates cannot be read, because ${damage}: run \`pulumi up\` with this version of the package, which says if the state needs a repair`,
  );
}

/** Judges each client certificate in the state as the members' desired states do. */
function listCertificates(cluster: ClusterStateResources, now: number) {
  const component = findResource(cluster, "TlsAuthority");
  const authority = collectResourceSubtrees(cluster, [component?.urn]);
  const recorded = readLedgerCertificates(authority);
  const issued = (component ? listIssuedCertificates(component, authority) : []).map(
    ({ certificate }) => certificate,
  );
  const intermediates = selectResources(authority, "LocallySignedCert")
    .flatMap((each) => readText(each, "certPem") ?? [])
    .filter((pem) => new X509Certificate(pem).ca);
  const members = readDesiredStates(cluster).map(({ certificates: { clientCa, revoked } }) => {
    const roots = clientCa.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem));
    const trusted = intermediates
      .filter((pem) => !revoked.includes(pem))
      .map((pem) => new X509Certificate(pem))
      .filter((ca) => roots.some((root) => ca.verify(root.publicKey)));
    return { revoked, issuers: [...roots, ...trusted] };
  });
  return [...recorded, ...issued].map(({ client, key, pem }) => {
    const certificate = new X509Certificate(pem);
    const isRevoked = members.every(
      ({ revoked, issuers }) =>
        revoked.includes(pem) || !issuers.some((ca) => certificate.verify(ca.publicKey)),
    );
    const isIssued = issued.some((each) => each.pem === pem);
    const isExpired = Date.parse(certificate.validTo) <= now;
    const ofProgram = isExpired ? "expired" : "current";
    const details: ClientKey = {
      number: key,
      state: isRevoked ? "revoked" : isIssued ? ofProgram : "valid",
      isForGateway: !/^CN=/m.test(certificate.subject),
      isRecorded: recorded.some((each) => each.pem === pem),
      serialNumber: certificate.serialNumber,
      expiresAt: new Date(certificate.validTo).toISOString(),
    };
    return { client, publicKey: certificate.publicKey, details, isOver: isExpired && !isIssued };
  });
}

const stateOrder: readonly ClientKey["state"][] = ["current", "expired", "valid", "revoked"];

function compareKeys(a: ClientKey, b: ClientKey): number {
  return (
    stateOrder.indexOf(a.state) - stateOrder.indexOf(b.state) ||
    b.number - a.number ||
    Number(a.isForGateway) - Number(b.isForGateway) ||
    b.expiresAt.localeCompare(a.expiresAt)
  );
}

/** Lists the clients by name. An older key is left out once its certificates have expired. */
export function listClients(cluster: ClusterStateResources, now: number): Client[] {
  const resources = cluster.filter(isCurrent);
  const [desired] = readDesiredStates(resources);
  if (desired === undefined) throw new Error("the cluster has no member yet: run `pulumi up`");
  const { enabled, users } = desired.access;
  // A number can stand for several keys: after a rotation, or if a client was put back.
  const keys = listCertificates(resources, now)
    .filter(({ isOver }) => !isOver)
    .sort((a, b) => compareKeys(a.details, b.details))
    .filter((each, at, all) => all.findIndex((o) => o.publicKey.equals(each.publicKey)) === at);
  // `state repair` cannot tell whose a revoked certificate for the gateway was.
  const names = [...keys.map(({ client }) => client), ...users.map(({ name }) => name)].filter(
    (name) => name !== "",
  );
  return [...new Set(names)].sort().map((name) => ({
    name,
    hasFullAccess: !enabled || name === operatorUserName,
    permissions: users.find((user) => user.name === name)?.permissions ?? [],
    keys: keys.filter(({ client }) => client === name).map(({ details }) => details),
  }));
}

function formatPermissions({ hasFullAccess, permissions, keys }: Client): string {
  if (hasFullAccess) return keys.every(({ state }) => state === "revoked") ? "none" : "full access";
  const each = permissions.map(({ access, prefix }) => `${access} ${JSON.stringify(prefix)}`);
  return escapeControlCharacters(each.join(", ")) || "none";
}

function formatKeyCells(key: ClientKey): string[] {
  return [
    `${key.number}${key.isForGateway ? " (gateway)" : ""}`,
    key.state === "valid" ? "old, still valid" : key.state,
    formatUtcDay(key.expiresAt),
    key.serialNumber,
  ];
}

export function formatClients(clients: readonly Client[]): string {
  const rows = clients.flatMap((client) => {
    const keys = client.keys.map(formatKeyCells);
    return (keys.length > 0 ? keys : [["-", "no certificate", "-", "-"]]).map((cells, at) => [
      client.name,
      ...cells,
      at === 0 ? formatPermissions(client) : "",
    ]);
  });
  const noteClients = (has: (key: ClientKey) => boolean, note: string): string[] => {
    const names = clients.filter(({ keys }) => keys.some(has)).map(({ name }) => name);
    return names.length === 0 ? [] : [`${names.join(", ")}: ${note}`];
  };
  return [
    formatTable(["CLIENT", "KEY", "STATE", "EXPIRES", "SERIAL", "PERMISSIONS"], rows),
    ...noteClients(
      ({ state }) => state === "valid",
      "an old key is still valid. Raising revokedClientKeys to its number revokes every key up to that number.",
    ),
    ...noteClients(
      ({ isRecorded }) => !isRecorded,
      "the certificate is not on record, so revokedClientKeys cannot revoke it. Issue it right after the cluster is constructed, and run `pulumi up`.",
    ),
  ].join("\n\n");
}

export async function runClientsCommand(json: boolean): Promise<number> {
  const cluster = await readSelectedCluster();
  const clients = listClients(cluster, Date.now());
  const [begun, finished] = ["Begun", "Transition"].map(
    (kind) => readRunRecord(findResource(cluster, kind))["run"],
  );
  const isApplied = begun === finished && !(await isWholeUpdateMissing(cluster));
  if (json) printJson({ isApplied, clients });
  else printResult(formatClients(clients));
  if (!isApplied) {
    printProgress(
      "The last `pulumi up` did not finish or left out resources, so the members may not enforce this yet: run it again, without --target or --exclude.",
    );
  }
  return exitCodes.ok;
}
