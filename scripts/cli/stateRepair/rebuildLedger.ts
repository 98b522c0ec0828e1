/** Rebuilds `Issued`, the ledger of client certificates, so that no revocation is undone. */

import { X509Certificate } from "node:crypto";
import { z } from "zod";
import type { PulumiStateResource } from "../stack/deployment.ts";
import { mergeAuthorities, recordSchemas } from "../../../components/contract/stored/runRecords.ts";
import { getResourceName, isKnownValue, readRunRecord } from "../stack/stateOutputs.ts";
import {
  findResource,
  readDesiredStates,
  readText,
  selectResources,
  type StateResources,
} from "./evidence.ts";

const ledgerCertificateSchema = recordSchemas.Issued.shape.certificates.unwrap().element;

type LedgerCertificate = z.output<typeof ledgerCertificateSchema>;

function parseCertificate(pem: string): Omit<LedgerCertificate, "key"> {
  const { subject, validTo } = new X509Certificate(pem);
  return {
    client: /^CN=(.*)$/m.exec(subject)?.[1] ?? "",
    endsAt: new Date(validTo).toISOString(),
    pem,
  };
}

/** The unexpired client certificates that members reject. Those for the gateway name no client. */
export function listRejectedCertificates(
  clusters: StateResources,
  now: number,
): Omit<LedgerCertificate, "key">[] {
  const pems = readDesiredStates(clusters).flatMap(({ certificates }) => certificates.revoked);
  return [...new Set(pems)]
    .filter((pem) => !new X509Certificate(pem).ca)
    .map(parseCertificate)
    .filter(({ endsAt }) => Date.parse(endsAt) > now);
}

/** The entries that are still readable in a ledger, damaged or not. */
export function listRecordedCertificates(ledger: Record<string, unknown>): LedgerCertificate[] {
  const entries = z.array(z.unknown()).catch([]).parse(ledger["certificates"]);
  return entries
    .filter(isKnownValue)
    .flatMap((each) => ledgerCertificateSchema.safeParse(each).data ?? []);
}

/** The clients' certificate resources, each with its name below the authority's. */
export function listIssuedCertificates(authority: PulumiStateResource, children: StateResources) {
  return selectResources(children, "LocallySignedCert").flatMap((each) => {
    const name = getResourceName(each).slice(getResourceName(authority).length + 1);
    const pem = readText(each, "certPem");
    if (pem === undefined || !/^(operator|consumer-|gateway-)/.test(name)) return [];
    const certificate = parseCertificate(pem);
    // Only the issuer tells the gateway user `a@2` from the user `a` under CA 2.
    const isLaterCa = / CA \d/.test(new X509Certificate(pem).issuer);
    const user = name.replace(/^gateway-|~.*/g, "");
    const client = certificate.client || (isLaterCa ? user.replace(/@\d+$/, "") : user);
    const key = Number(/~key(\d+)$/.exec(name)?.[1] ?? 1);
    return [{ name, certificate: { ...certificate, client, key } }];
  });
}

/** A CA that members reject was taken back, unless the state still has its resource. */
function rebuildAuthorities(
  remains: Record<string, unknown>,
  children: StateResources,
  clusters: StateResources,
): z.output<typeof recordSchemas.Issued>["authorities"] {
  const existing = selectResources(children, "LocallySignedCert").flatMap(
    (each) => readText(each, "certPem") ?? [],
  );
  const rejected = readDesiredStates(clusters).flatMap(({ certificates }) => certificates.revoked);
  const found = [...rejected, ...existing].flatMap((pem) => {
    const ca = / CA (\d+)/.exec(new X509Certificate(pem).subject)?.[1];
    return ca === undefined ? [] : [{ ca: Number(ca), pem, isTakenBack: !existing.includes(pem) }];
  });
  const recorded = recordSchemas.Issued.shape.authorities.safeParse(remains["authorities"]).data;
  return mergeAuthorities([...(recorded ?? []).filter(isKnownValue), ...found]);
}

/** The values of `revokedClientKeys` in the clusters' applied settings and desired states. */
function listConfiguredCounts(clusters: StateResources): (readonly [string, number])[] {
  const settings = selectResources(clusters, "Transition").flatMap((each) =>
    Object.entries(
      recordSchemas.Transition.shape.settings.safeParse(readRunRecord(each)["settings"]).data ?? {},
    ),
  );
  const users = readDesiredStates(clusters).flatMap(({ access }) => access.users);
  return [
    ...settings.flatMap(([path, count]) => {
      const client = /^revokedClientKeys(?:\.|\[")([^"]+)/.exec(path)?.[1];
      return client === undefined ? [] : [[client, Number(count)] as const];
    }),
    ...users.map(({ name, revokedKeys }) => [name, revokedKeys] as const),
  ];
}

/**
 * @param children the authority's resources, including those that await deletion
 * @param clusters the resources of all clusters that use the authority
 */
export function rebuildLedger(
  authority: PulumiStateResource,
  children: StateResources,
  clusters: StateResources,
  now: number,
) {
  const damaged = findResource(children, "Issued");
  const remains = readRunRecord(damaged);
  const issued = listIssuedCertificates(authority, children);
  const known = new Map(
    [...issued.map(({ certificate }) => certificate), ...listRecordedCertificates(remains)].map(
      (each) => [each.pem, each],
    ),
  );
  // A certificate does not show its key's number. Any count revokes key 1, and key 0 needs none.
  const rejected = listRejectedCertificates(clusters, now).map(
    (each) => known.get(each.pem) ?? { ...each, key: each.client === "" ? 0 : 1 },
  );
  const certificates = [...new Set([...rejected, ...known.values()])];
  const counts = [
    ...certificates.map(({ client, key }) => [client, key - 1] as const),
    ...rejected.map(({ client, key }) => [client, key] as const),
    ...listConfiguredCounts(clusters),
    ...Object.entries(
      recordSchemas.Issued.shape.revokedKeys.safeParse(remains["revokedKeys"]).data ?? {},
    ),
  ];
  const [oldestRoot] = selectResources(children, "SelfSignedCert", /-client-root(-\d+)?$/).sort(
    (a, b) => a.urn.localeCompare(b.urn, "en", { numeric: true }),
  );
  return {
    certificates,
    // A client's highest count comes last, and so wins.
    revokedKeys: Object.fromEntries(
      counts.filter(([, count]) => count > 0).sort((a, b) => a[1] - b[1]),
    ),
    authorities: rebuildAuthorities(remains, children, clusters),
    keyOwners: issued.map(({ name, certificate }) => [name, certificate.client]),
    firstRoot:
      readText(findResource(clusters, "Stash", /-first-root$/), "output") ??
      readText(damaged, "firstRoot") ??
      readText(oldestRoot, "certPem"),
  };
}

/** Tells the user what a rebuilt ledger lacks. */
export function describeLedgerGaps({
  certificates,
  revokedKeys,
}: ReturnType<typeof rebuildLedger>): string[] {
  const revocations = Object.entries(revokedKeys).map(([name, count]) =>
    certificates.some(({ client, key }) => (client === name || client === "") && key <= count)
      ? `revokedClientKeys stays at ${count} for ${name}`
      : `revokedClientKeys stays at ${count} for ${name}, but the state has none of its revoked certificates: any that has not expired is accepted`,
  );
  return [
    ...revocations,
    "Certificates from before a renewal, and those of removed clients, cannot be recovered, so a later revocation misses them.",
    "To end all earlier certificates, rotate the roots: etcd-cluster runbook rotate-the-roots",
  ];
}
