/**
 * Lets the members of a roll call agree on a raised log. A member's offer is in the S3 metadata of
 * its attestation, because the agents of 0.6.0 refuse an attestation with a new field.
 */

import { bucketKeys } from "../../../components/contract/names/storage.ts";
import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import type { Bucket } from "../adapters/aws/s3.ts";
import type { RollCallAttestation } from "../cluster/memberReports.ts";
import type { ClusterRecord } from "../cluster/record.ts";
import { mayRaiseLog, offersRaisedLog } from "../decisions/recovery/raisedLog.ts";

const offerMetadataKey = "raises-log";

export function buildAttestationMetadata(config: MemberConfig): Record<string, string> {
  return offersRaisedLog(config) ? { [offerMetadataKey]: "true" } : {};
}

export async function queryMayRaiseLog(
  bucket: Pick<Bucket, "head">,
  record: Pick<ClusterRecord, "roster">,
  attestations: readonly Pick<RollCallAttestation, "member" | "epoch">[],
): Promise<boolean> {
  const offers = attestations.map(async ({ member, epoch }): Promise<[string, boolean]> => {
    const { metadata } = await bucket.head(bucketKeys.attestation(epoch, member));
    return [member, metadata[offerMetadataKey] === "true"];
  });
  return mayRaiseLog(record, new Map(await Promise.all(offers)));
}
