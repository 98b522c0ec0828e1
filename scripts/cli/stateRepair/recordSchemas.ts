/** Tells which records of earlier runs the program refuses to read. */

import { z } from "zod";
import { parseCaRotation } from "../../../components/contract/authorities.ts";
import { isGarbledRecord } from "../../../components/contract/runRecords.ts";

const [text, number, flag] = [z.string(), z.number(), z.boolean()];
const texts = z.record(text, text);
const rotation = text.refine((value) => parseCaRotation(value) !== undefined);
const members = z.array(
  z.object({ name: text, zone: text, address: text, volumeId: text, groupName: text }),
);
const keys = {
  certificateAuthorities: rotation,
  rootAuthorities: rotation,
  sshKeyGeneration: number,
};
const places = { members, vpcCidr: text, kmsKey: text, iamPath: text };
const network = z
  .object({
    vpcId: text,
    privateSubnetIds: texts,
    publicSubnetIds: texts,
    blocks: z.record(text, number),
  })
  .partial();

export const ledgerCertificateSchema = z.object({
  client: text,
  key: number,
  endsAt: text,
  pem: text,
});

/** The records' fields, by the type of the component that has them as its outputs. */
export const recordSchemas = {
  Transition: z
    .object({
      ...places,
      ...keys,
      run: number,
      settings: texts,
      etcdVersion: text,
      size: number,
      volumeSizeGiB: number,
      instanceType: text,
      bastionInstanceType: text,
      rebootsByDefault: flag,
      metricsFollowMonitoring: flag,
      anyProcessor: flag,
      isRebuilt: flag,
    })
    .partial(),
  Begun: z
    .object({
      members,
      attempt: number,
      etcdVersion: text,
      completedRun: number,
      keys: z.array(z.object(keys)),
    })
    .partial()
    .extend({ run: number }),
  Places: z.object({ ...places, network }).partial(),
  Network: network,
  Built: z.object({ fixed: texts, network, first: text }).partial(),
  Issued: z
    .object({
      certificates: z.array(ledgerCertificateSchema),
      revokedKeys: z.record(text, number),
      keyOwners: z.array(z.tuple([text, text])),
      firstRoot: text,
    })
    .partial(),
};

export type RecordKind = keyof typeof recordSchemas;

export function isReadableRecord(kind: RecordKind, record: object): boolean {
  const schema = recordSchemas[kind];
  return (
    !isGarbledRecord(record) &&
    Object.keys(record).some((key) => key in schema.shape) &&
    schema.safeParse(record).success
  );
}
