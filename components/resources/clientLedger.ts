/** Remembers the certificates of clients and CAs from run to run, so that they can be revoked. */

import * as pulumi from "@pulumi/pulumi";

import { resolveIfKnown } from "../engine/knownValues.ts";
import { clientLedgerSchema, mergeAuthorities } from "../contract/stored/runRecords.ts";
import { RunStateStore } from "../engine/lastRun.ts";
import { withholdUntil } from "../engine/order.ts";
import { abortOnProblems, abortProgram } from "../engine/refusal.ts";
import { isMocked } from "../engine/runtime.ts";
import {
  checkKeyOwners,
  checkRevocations,
  listRevokedCertificates,
  markTakenBackAuthorities,
  pruneCertificates,
  type LedgerAuthority,
  type ClientLedger,
  type LedgerCertificate,
} from "../plan/changes/revocation.ts";
import {
  describeRenewals,
  listReplacedDays,
  needsReminder,
  updateLedgerCertificates,
  type ClientParameters,
  type CurrentCertificate,
} from "../plan/changes/renewals.ts";
import {
  checkDroppedClients,
  describeLateCertificate,
  type ClientsOfRun,
  type IssuedClient,
} from "../plan/changes/droppedClients.ts";
import { isRenewOnly, renewOnlyVariable } from "../plan/changes/renewOnly.ts";
import { buildLostRecordProblem } from "../plan/changes/runRecords.ts";
import type { CaHierarchy } from "./certificateAuthorities.ts";
import type { KeyRecordReader } from "../guards/keyRecord.ts";
import { checkLostClientKeys, mergeLedgers, updateKeyRecord } from "../plan/changes/staleState.ts";
import { toCanonicalJson } from "../contract/util/canonicalJson.ts";

export interface ClientLedgerArgs extends Omit<ClientsOfRun, "issued"> {
  /** A `dependsOn` value that fails if the safety check refuses the change. */
  allowed: pulumi.Output<pulumi.Resource[]>;
  /** Whether another record shows that an earlier run has stored the ledger. */
  hasLedger?: pulumi.Input<boolean>;
  getParameterName: (client: string) => string | undefined;
}

export class ClientLedgerStore {
  /** A `dependsOn` value that fails if the safety check or the ledger refuses the change. */
  readonly allowed: pulumi.Output<pulumi.Resource[]>;
  /** The revoked client certificates, PEM. All of them are from earlier runs. */
  readonly revokedPems: pulumi.Output<string[]>;
  /** Reads the previous run's ledger. Aborts if it refuses the change, or is expected but empty. */
  readonly checkPrevious: (isExpected: boolean) => Promise<ClientLedger>;
  /** Reads the ledger as Pulumi's state has it; undefined if no run has stored it. */
  readonly readStored: () => Promise<ClientLedger | undefined>;

  private keyRecord: KeyRecordReader | undefined;
  private readonly closed: pulumi.Output<ClientLedger>;
  private readonly before: pulumi.Output<ClientLedger>;
  private readonly stored: Promise<void>;
  private trustedRoots: CaHierarchy["roots"] = [];
  private readonly issued: pulumi.Output<CurrentCertificate>[] = [];
  private readonly issuedClients: IssuedClient[] = [];
  private readonly keyOwners: ClientLedger["keyOwners"] = [];
  private trustedCas: CaHierarchy["trusted"] = [];
  private isClosed = false;
  /** The clients at the time when the ledger was closed. */
  private clients: ClientParameters = new Map();
  private readonly getParameterName: ClientLedgerArgs["getParameterName"];
  private readonly parent: pulumi.Resource;

  constructor(name: string, args: ClientLedgerArgs, parent: pulumi.Resource) {
    const { revokedClientKeys: revokedKeys, allowed, hasLedger = false } = args;
    const store = new RunStateStore("Issued", `${name}-issued`, clientLedgerSchema, parent);
    this.getParameterName = args.getParameterName;
    this.parent = parent;
    this.readStored = () => store.readPrevious();
    this.checkPrevious = async (isExpected) => {
      const previous = await store.readPrevious();
      abortOnProblems(isExpected && !previous ? [buildLostRecordProblem(`${name}-issued`)] : []);
      const own = previous ?? clientLedgerSchema.parse({});
      const ledger = mergeLedgers(own, await this.keyRecord?.readFor(previous));
      const before = {
        ...ledger,
        certificates: pruneCertificates(ledger.certificates, Date.now()),
      };
      // Without a ledger, nothing tells whether the state's certificates are the key record's.
      const checked = previous === undefined ? own : before;
      abortOnProblems(checkLostClientKeys(own, checked, this.listClients(), revokedKeys));
      // A unit test has no earlier run whose certificates it could revoke.
      const isUnitTest = previous === undefined && isMocked();
      // A refused renewal job would let the certificates of all other clients expire.
      const isJob = isRenewOnly(process.env[renewOnlyVariable]);
      const run = { ...args, issued: this.issuedClients };
      abortOnProblems([
        ...(isUnitTest ? [] : checkRevocations(checked, revokedKeys)),
        ...(isJob ? [] : checkDroppedClients(checked, run, Date.now())),
        ...checkKeyOwners([...before.keyOwners, ...this.keyOwners]),
      ]);
      return before;
    };
    // The ledger has no secret, even if a setting that the safety check reads is one.
    this.before = pulumi
      .unsecret(pulumi.all([hasLedger, allowed]))
      .apply(([isExpected]) => this.checkPrevious(isExpected));
    this.allowed = this.before.apply((): pulumi.Resource[] => []);
    this.closed = this.before.apply((before) => this.closeLedger({ ...before, revokedKeys }));
    this.stored = store.saveForNextRun(this.closed);
    this.revokedPems = this.waitUntilStored(
      this.before.apply((before) => listRevokedCertificates(before, revokedKeys)),
    );
  }

  /** Takes over what only the bucket's key record has. Call this before the first `await`. */
  compareWith(keyRecord: KeyRecordReader): void {
    this.keyRecord = keyRecord;
  }

  /** The clients that this run has issued a certificate to so far. */
  private listClients(): string[] {
    return [...new Set(this.issuedClients.map(({ client }) => client))];
  }

  /** What a certificate of this run has replaced, and whether the alarm must remind of that. */
  async readReplaced(
    certificate: pulumi.Output<CurrentCertificate>,
  ): Promise<{ days: string[]; needsReminder: boolean }> {
    const known = await resolveIfKnown({ current: certificate, ledger: this.closed });
    if (known === undefined) return { days: [], needsReminder: false };
    const { current, ledger } = known;
    return {
      days: listReplacedDays(current, ledger.certificates, await this.readTrustedCaPems()),
      needsReminder: needsReminder(current.client, this.clients),
    };
  }

  /** Leaves out a CA that is only planned, which cannot have signed an earlier certificate. */
  private async readTrustedCaPems(): Promise<string[]> {
    const cas = [...this.trustedRoots, ...this.trustedCas];
    const pems = await Promise.all(cas.map(({ certificatePem }) => resolveIfKnown(certificatePem)));
    return pems.filter((pem) => pem !== undefined);
  }

  /** The certificates of earlier runs, even those that have long expired. */
  private async readRecordedCertificates(): Promise<LedgerCertificate[]> {
    const stored = await this.readStored();
    const inBucket = await this.keyRecord?.readFor(stored);
    return mergeLedgers(stored ?? clientLedgerSchema.parse({}), inBucket).certificates;
  }

  /** Renders the key record once the ledger is stored, so that it is never ahead of the state. */
  renderKeyRecord(
    run: pulumi.Output<Parameters<typeof updateKeyRecord>[2]>,
  ): pulumi.Output<string> {
    return pulumi.all([this.closed, run]).apply(async ([ledger, ofRun]) => {
      await this.stored;
      const pems = [this.trustedRoots, this.issued, this.trustedCas];
      // A saved plan must allow the certificates that only the update creates.
      if (pulumi.runtime.isDryRun() && !(await resolveIfKnown(pems)))
        return pulumi.unknown as string;
      const previous = await this.keyRecord?.readFor(await this.readStored());
      return toCanonicalJson(updateKeyRecord(previous, ledger, ofRun));
    });
  }

  /**
   * Withholds a value until the ledger is stored, so that no one gets a certificate or a revocation
   * that the next run would not know of.
   */
  waitUntilStored<Value>(value: pulumi.Output<Value>): pulumi.Output<Value> {
    return withholdUntil(this.stored, value);
  }

  /**
   * Aborts once the ledger is closed: Pulumi takes a component's outputs only once in a run. Call
   * this before the client's key is created. A unit test has no later run that could revoke it.
   */
  assertOpenFor(client: string): void {
    if (this.isClosed && !isMocked()) abortProgram(describeLateCertificate(client));
  }

  /** Adds a certificate of this run, and the resource names of the client's keys. */
  recordCertificate(
    { client, isNameless }: IssuedClient,
    certificate: pulumi.Output<CurrentCertificate>,
    keyResources: readonly string[],
  ): void {
    this.issued.push(certificate);
    this.issuedClients.push({ client, isNameless });
    this.keyOwners.push(...keyResources.map((resource): [string, string] => [resource, client]));
  }

  /** Returns the authority's first root, which is the oldest of these if the ledger has none yet. */
  recordRoots(roots: CaHierarchy["roots"]): pulumi.Output<string> {
    this.trustedRoots = roots;
    const oldestRootPem = roots[0]?.certificatePem ?? "";
    return this.before.apply((before) => pulumi.output(before.firstRoot ?? oldestRootPem));
  }

  /** Records this run's intermediate CAs. Returns those of rotations that were taken back, PEM. */
  recordAuthorities(trusted: CaHierarchy["trusted"]): pulumi.Output<string[]> {
    this.trustedCas = trusted;
    return this.before.apply((before) => {
      const takenBack = listEarlierAuthorities(before.authorities, trusted).filter(
        (each) => each.isTakenBack,
      );
      // A run that fails deletes no CA, so one that it has taken back can be in use again.
      const namesakes = trusted.filter(({ ca }) => takenBack.some((each) => each.ca === ca));
      return pulumi
        .all(namesakes.map(({ certificatePem }) => certificatePem))
        .apply((inUse) => takenBack.map(({ pem }) => pem).filter((pem) => !inUse.includes(pem)));
    });
  }

  /** Adds this run's certificates to the ledger, except those that the run does not create. */
  private async closeLedger(before: ClientLedger): Promise<ClientLedger> {
    const firstRoot =
      before.firstRoot ?? (await resolveIfKnown(this.trustedRoots[0]?.certificatePem ?? ""));
    this.isClosed = true;
    this.clients = new Map(this.listClients().map((each) => [each, this.getParameterName(each)]));
    const issued = await Promise.all(this.issued.map((each) => resolveIfKnown(each)));
    const current = issued.filter((each) => each !== undefined);
    const recorded = await this.readRecordedCertificates();
    const certificates = updateLedgerCertificates(recorded, current, Date.now());
    const trustedCaPems = await this.readTrustedCaPems();
    const facts = { current, recorded, trustedCaPems, clients: this.clients };
    const message = describeRenewals(facts, Date.now());
    if (message !== undefined) await pulumi.log.info(message, this.parent);
    const authorities = await updateAuthorities(before.authorities, this.trustedCas);
    const roots = await updateAuthorities(before.roots, this.trustedRoots);
    return { ...before, certificates, authorities, roots, keyOwners: this.keyOwners, firstRoot };
  }
}

function listEarlierAuthorities(
  authorities: ClientLedger["authorities"],
  trusted: CaHierarchy["trusted"],
): LedgerAuthority[] {
  return markTakenBackAuthorities(
    { authorities },
    trusted.map(({ ca }) => ca),
  );
}

async function updateAuthorities(
  before: ClientLedger["authorities"],
  trusted: CaHierarchy["trusted"],
): Promise<ClientLedger["authorities"]> {
  // No rotation has created CA 1, so it cannot be taken back.
  const cas = await Promise.all(
    trusted
      .filter(({ ca }) => ca > 1)
      .map(({ ca, certificatePem: pem }) => resolveIfKnown({ ca, pem, isTakenBack: false })),
  );
  return mergeAuthorities([
    ...listEarlierAuthorities(before, trusted),
    ...cas.filter((each) => each !== undefined),
  ]);
}
