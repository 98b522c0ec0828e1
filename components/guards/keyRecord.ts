/** Reads the key record in the bucket, which shows whether Pulumi's state is behind the cluster. */

import type * as pulumi from "@pulumi/pulumi";

import { bucketKeys } from "../contract/names/storage.ts";
import { keyRecordSchema } from "../contract/stored/runRecords.ts";
import { errorMessage } from "../contract/util/errorMessage.ts";
import { abortOnProblems } from "../engine/refusal.ts";
import { getExistingImmutableValues } from "../plan/changes/placement.ts";
import { pruneCertificates, type ClientLedger } from "../plan/changes/revocation.ts";
import type { RecordedClusterState } from "../plan/changes/runRecords.ts";
import {
  catchUpWithKeyRecord,
  checkStateWithoutLedger,
  type KeyRecord,
} from "../plan/changes/staleState.ts";
import type { KeySettings } from "../plan/changes/transition.ts";
import { AwsInventory } from "./inventory.ts";

export interface KeyRecordComparison {
  readonly state: RecordedClusterState;
  readonly verdict: "current" | "behind" | "unreadable";
  readonly warning?: string;
}

export class KeyRecordReader {
  private readonly cluster: pulumi.Resource;
  private readonly formatBucketName: (accountId: string) => string;
  private downloaded: Promise<{ record?: KeyRecord; failure?: string }> | undefined;
  /** Set only for a state that predates the ledger: a new authority must inherit nothing. */
  private recordForMissingLedger: KeyRecord | undefined;

  constructor(cluster: pulumi.Resource, formatBucketName: (accountId: string) => string) {
    this.cluster = cluster;
    this.formatBucketName = formatBucketName;
  }

  /** Undefined if there is no record, or if it is unreadable or belongs to another authority. */
  async readFor(ledger: ClientLedger | undefined): Promise<KeyRecord | undefined> {
    if (ledger === undefined) return this.recordForMissingLedger;
    const { record } = await (this.downloaded ??= this.download());
    return (ledger.firstRoot ?? record?.firstRoot) === record?.firstRoot ? record : undefined;
  }

  /** Returns the state as the cluster has it. Aborts if the run would revive a key. */
  async catchUp(
    stored: RecordedClusterState,
    ledger: ClientLedger | undefined,
    requested: KeySettings & { readonly clusterName: string },
  ): Promise<KeyRecordComparison> {
    // No machine has seen any key before the members exist.
    if (stored.members.length === 0) return { state: stored, verdict: "current" };
    // Another name means another cluster's bucket, and the safety check refuses a rename.
    if (getExistingImmutableValues(stored).clusterName !== requested.clusterName) {
      return { state: stored, verdict: "current" };
    }
    const own = ledger ?? { certificates: [], revokedKeys: {}, keyOwners: [] };
    const record = await this.readFor(own);
    if (record === undefined) {
      const failure = (await this.downloaded)?.failure;
      if (failure === undefined) return { state: stored, verdict: "current" };
      const warning = `${bucketKeys.keyRecord} cannot be read from the bucket, so this run cannot tell whether Pulumi's state is older than the cluster. Allow the read; if the object is damaged and this state is the newest, delete it and run \`pulumi up --refresh\`. The cause: ${failure}`;
      return { state: stored, verdict: "unreadable", warning };
    }
    // If the state should have a ledger, the ledger's own check names `state repair`.
    if (ledger === undefined && !stored.hasLedger) {
      abortOnProblems(checkStateWithoutLedger(record));
      this.recordForMissingLedger = record;
    }
    const current = { ...record, certificates: pruneCertificates(record.certificates, Date.now()) };
    const { state, problems, isBehind } = catchUpWithKeyRecord(stored, own, current, requested);
    abortOnProblems(problems);
    const warning =
      "Pulumi's state lacks keys or certificates that an earlier run has issued. Whatever was revoked stays revoked. If the state is an older copy, see docs/runbooks/state.md#continue-from-an-older-state.";
    return isBehind ? { state, verdict: "behind", warning } : { state, verdict: "current" };
  }

  private async download(): Promise<{ record?: KeyRecord; failure?: string }> {
    const aws = new AwsInventory(this.cluster);
    const accountId = await aws.accountId();
    if (accountId === undefined) return {};
    try {
      const text = await aws.readObject(this.formatBucketName(accountId), bucketKeys.keyRecord);
      return text === undefined ? {} : { record: keyRecordSchema.parse(JSON.parse(text)) };
    } catch (error) {
      return { failure: errorMessage(error).replaceAll(/\s+/g, " ").trim() };
    }
  }
}
