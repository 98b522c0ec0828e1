/**
 * Refuses a run that leaves a valid key with a client that the program no longer has. It revokes
 * nothing: a revocation is final, and an old checkout or a rename would lock out a live client.
 */

import { operatorUserName } from "../../contract/access/accessControl.ts";
import { parseCaRotationOrThrow } from "../../contract/access/authorities.ts";
import { formatUtcDay } from "../../contract/stored/expiryMarker.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import { formatPathSegment } from "../settings/parse.ts";
import { hasCommonName, parseCertificate } from "./renewals.ts";
import { countRevokedKeys, type ClientLedger, type LedgerCertificate } from "./revocation.ts";

/** A certificate that the program issues. Only one for the JSON gateway is nameless. */
export interface IssuedClient {
  readonly client: string;
  readonly isNameless: boolean;
}

/** What the program says about clients in this run. */
export interface ClientsOfRun {
  readonly issued: readonly IssuedClient[];
  readonly revokedClientKeys: ClientLedger["revokedKeys"];
  /** The settings `certificateAuthorities` and `rootAuthorities`. */
  readonly authorities: string;
  readonly roots: string;
  /** Whether the settings are the stack's config, and not arguments in a program. */
  readonly fromStackConfig?: boolean;
}

/** The common names that resources/certificateAuthorities.ts gives to a CA, or to a root. */
const issuerPattern = /^CN=\S+ client (?:(CA)(?: (\d+))?(?: of root (\d+))?|root(?: (\d+))?)$/m;

/**
 * Goes by the issuer's name, because the CAs' own certificates wait for this check. An issuer that
 * it does not recognise counts as trusted.
 */
function hasTrustedIssuer({ pem }: LedgerCertificate, run: ClientsOfRun): boolean {
  const match = issuerPattern.exec(parseCertificate(pem)?.issuer ?? "");
  if (match === null) return true;
  const [, intermediate, ca, rootOfCa, root] = match;
  const isTrusted = (rotation: string, number = "1"): boolean =>
    parseCaRotationOrThrow(rotation).trusted.includes(Number(number));
  return (
    isTrusted(run.roots, rootOfCa ?? root) &&
    (intermediate === undefined || isTrusted(run.authorities, ca))
  );
}

/**
 * A client's certificate for the gateway does not stand in for its own: `accessControl.users` alone
 * keeps that one issued. A client that only stops using the gateway has not left.
 */
function isStillIssued({ client, pem }: LedgerCertificate, { issued }: ClientsOfRun): boolean {
  // The operator leaves only with the node group, and then no member is left to accept its key.
  if (client === operatorUserName) return true;
  const own = issued.filter((each) => each.client === client);
  return own.some(({ isNameless }) => !isNameless) || (own.length > 0 && !hasCommonName(pem));
}

/**
 * The lines to paste. A program's line repeats the other entries, so that it replaces the old one.
 */
function formatRevocationLines(raised: ClientLedger["revokedKeys"], run: ClientsOfRun): string[] {
  if (run.fromStackConfig === true) {
    return Object.entries(raised).map(
      ([client, count]) =>
        `pulumi config set --path 'etcd-cluster:revokedClientKeys${formatPathSegment(client)}' ${count}`,
    );
  }
  const entries = Object.entries({ ...run.revokedClientKeys, ...raised }).map(
    ([client, count]) =>
      `${/^[a-z]\w*$/i.test(client) ? client : JSON.stringify(client)}: ${count}`,
  );
  return [`revokedClientKeys: { ${entries.join(", ")} },`];
}

export function checkDroppedClients(
  before: ClientLedger,
  run: ClientsOfRun,
  now: number,
): SettingProblem[] {
  const isRevoked = ({ client, key }: LedgerCertificate): boolean =>
    [before.revokedKeys, run.revokedClientKeys].some(
      (keys) => key <= countRevokedKeys(keys, client),
    );
  const valid = before.certificates
    .filter((each) => !isStillIssued(each, run) && !isRevoked(each))
    .filter((each) => Date.parse(each.endsAt) > now && hasTrustedIssuer(each, run));
  const dropped = [...new Set(valid.map(({ client }) => client))].sort().map((client) => {
    const own = valid.filter((each) => each.client === client);
    const days = own.map(({ endsAt }) => formatUtcDay(endsAt)).sort();
    return { client, key: Math.max(...own.map(({ key }) => key)), lastDay: days.at(-1) ?? "" };
  });
  if (dropped.length === 0) return [];
  const raised = Object.fromEntries(dropped.map(({ client, key }) => [client, key]));
  return [
    {
      path: "revokedClientKeys",
      rule: "a client cannot leave the program with a valid key",
      table: [
        ...dropped.map(
          ({ client, key, lastDay }) =>
            `The program no longer issues the certificate of ${client}, whose key ${key} is valid until ${lastDay}.`,
        ),
        ...dropped
          .filter(({ client }) => run.issued.some((each) => each.client === client))
          .map(
            ({ client }) =>
              `${client} still has a certificate for the gateway. Revoking its key replaces that certificate and its login too, so deliver the new ones.`,
          ),
        "This revokes the keys, which cannot be undone:",
        ...formatRevocationLines(raised, run).map((line) => `  ${line}`),
      ],
      remedy: `revoke them, or put back each client that is still in use, which leaves its key valid${
        run.fromStackConfig === true
          ? ""
          : ". If the program issues a certificate in an apply or after an await, move that call right after the constructor instead"
      } (docs/runbooks/certificates.md#remove-a-client)`,
    },
  ];
}

/** The refusal of a certificate that the ledger cannot take. A node group issues the operator's. */
export function describeLateCertificate(client: string): string {
  const remedy =
    client === operatorUserName
      ? "construct the EtcdNodeGroup right after its TlsAuthority, with no apply or await between them"
      : `call issueClientCertificate(${JSON.stringify(client)}) right after the constructor of the cluster or TlsAuthority, not in an apply or after an await. The client keeps its key and certificate`;
  return `The certificate of ${client} is issued too late to be recorded, so revokedClientKeys could not revoke it.\n    Remedy: ${remedy} (docs/runbooks/certificates.md#revoke-a-clients-key).`;
}
