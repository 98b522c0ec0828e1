/** Remembers the clients' certificates from run to run, so that they can be revoked later. */

import * as pulumi from "@pulumi/pulumi";

import { RunStateStore } from "../engine/lastRun.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import {
  checkKeyOwners,
  checkRevocations,
  clientLedgerSchema,
  listRevokedCertificates,
  pruneCertificates,
  type ClientLedger,
  type LedgerCertificate,
} from "../plan/changes/revocation.ts";

export class ClientLedgerStore {
  /** A `dependsOn` value that fails if the safety check or the ledger refuses the change. */
  readonly allowed: pulumi.Output<pulumi.Resource[]>;
  /** The revoked client certificates, PEM. All of them are from earlier runs. */
  readonly revokedPems: pulumi.Output<string[]>;

  private readonly store: RunStateStore;
  private readonly before: pulumi.Output<ClientLedger>;
  private readonly revokedKeys: ClientLedger["revokedKeys"];
  private readonly issued: pulumi.Output<LedgerCertificate>[] = [];
  private readonly keyOwners: ClientLedger["keyOwners"] = [];
  private isClosed = false;

  constructor(
    name: string,
    revokedKeys: ClientLedger["revokedKeys"],
    allowed: pulumi.Output<pulumi.Resource[]>,
    parent: pulumi.Resource,
  ) {
    this.revokedKeys = revokedKeys;
    this.store = new RunStateStore("Issued", `${name}-issued`, { parent });
    const stored = this.store.readPrevious();
    // The ledger has no secret, even if a setting that the safety check reads is one.
    this.before = pulumi.unsecret(allowed).apply(async () => {
      const ledger = clientLedgerSchema.parse(await stored);
      const before = {
        ...ledger,
        certificates: pruneCertificates(ledger.certificates, Date.now()),
      };
      abortOnProblems([
        ...checkRevocations(before, revokedKeys),
        ...checkKeyOwners([...before.keyOwners, ...this.keyOwners]),
      ]);
      return before;
    });
    this.allowed = this.before.apply((): pulumi.Resource[] => []);
    this.revokedPems = this.before.apply((before) => listRevokedCertificates(before, revokedKeys));
  }

  /** Adds a certificate of this run, and the resource names of the client's keys. */
  recordCertificate(
    client: string,
    certificate: pulumi.Output<LedgerCertificate>,
    keyResources: readonly string[],
  ): void {
    if (this.isClosed) {
      void pulumi.log.warn(
        `revokedClientKeys cannot revoke the certificate of ${client}, because it is issued too late to be recorded. Issue it right after the cluster is constructed, not in an apply or after an await.`,
      );
    }
    this.issued.push(certificate);
    this.keyOwners.push(...keyResources.map((resource): [string, string] => [resource, client]));
  }

  /**
   * Stores the ledger as soon as the clients' certificates exist, so that a run that fails later
   * has recorded them too. Call this once. Returns the authority's first root.
   */
  save(oldestRootPem: pulumi.Input<string>): pulumi.Output<string> {
    const firstRoot = this.before.apply((before) =>
      pulumi.output(before.firstRoot ?? oldestRootPem),
    );
    this.store.saveForNextRun(
      pulumi.all([this.before, firstRoot]).apply(([before, root]) => {
        this.isClosed = true;
        return pulumi.all([...this.issued]).apply((issued): ClientLedger => ({
          certificates: pruneCertificates([...before.certificates, ...issued], Date.now()),
          revokedKeys: this.revokedKeys,
          keyOwners: this.keyOwners,
          firstRoot: root,
        }));
      }),
    );
    return firstRoot;
  }
}
