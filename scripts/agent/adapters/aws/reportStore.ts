/**
 * Reports and attestations in the bucket. Every member writes its own and reads the others'. An
 * object is ignored unless it matches its schema and is about the member that its key names.
 */

import type { z } from "zod";

import { toCanonicalJson } from "../../../../components/contract/util/canonicalJson.ts";
import {
  isCuredByNewVersion,
  isObjectUnreadable,
} from "../../../../components/contract/util/unreadableObject.ts";
import { bucketKeys } from "../../../../components/contract/names/storage.ts";
import {
  attestationSchema,
  memberReportSchema,
  type RollCallAttestation,
  type MemberReport,
} from "../../cluster/memberReports.ts";
import type { ClusterRecord } from "../../cluster/record.ts";
import { describeError, logLine } from "../os/log.ts";
import { BadObjectError, type ObjectStore, type PutCondition } from "./objectStore.ts";

/** The member, cluster and epoch that a report claims to be about; they must match its S3 key. */
interface ReportIdentity {
  readonly member: string;
  readonly clusterUid: string;
  readonly epoch: number;
}

async function readMemberDocument<T extends ReportIdentity>(
  store: ObjectStore,
  key: string,
  schema: z.ZodType<T>,
  expected: Partial<ReportIdentity>,
): Promise<{ value: T; etag: string } | "nothing" | { unusable: string; etag: string }> {
  const object = await store.get(key);
  if (object === undefined) {
    return "nothing";
  }
  const unusable = (reason: string): { unusable: string; etag: string } => {
    logLine(`${key} is ignored: ${reason}`);
    return { unusable: reason, etag: object.etag };
  };
  let json: unknown;
  try {
    json = JSON.parse(object.text);
  } catch {
    return unusable("it is not JSON");
  }
  const parsed = schema.safeParse(json);
  if (!parsed.success) {
    return unusable(parsed.error.issues[0]?.message ?? "it has the wrong form");
  }
  const value = parsed.data;
  const other = (Object.keys(expected) as (keyof ReportIdentity)[]).find(
    (field) => value[field] !== expected[field],
  );
  return other === undefined
    ? { value, etag: object.etag }
    : unusable(`its ${other} is ${String(value[other])}, not ${String(expected[other])}`);
}

/**
 * The last report of each member of the roster that has made one.
 *
 * @param needed the members whose unreadable report is an error, by default all; others are left out
 */
export async function readMemberReports(
  store: ObjectStore,
  record: ClusterRecord,
  needed?: readonly string[],
): Promise<MemberReport[]> {
  const { clusterUid } = record;
  return readFromAllMembers(record, needed, async (member) =>
    readMemberDocument(store, bucketKeys.report(member), memberReportSchema, {
      member,
      clusterUid,
    }),
  );
}

/**
 * The attestations of members of the roster in an epoch.
 *
 * @param needed as for `readMemberReports`
 */
export async function readAttestations(
  store: ObjectStore,
  record: ClusterRecord,
  epoch: number,
  needed?: readonly string[],
): Promise<RollCallAttestation[]> {
  const { clusterUid } = record;
  return readFromAllMembers(record, needed, async (member) =>
    readMemberDocument(store, bucketKeys.attestation(epoch, member), attestationSchema, {
      member,
      clusterUid,
      epoch,
    }),
  );
}

/** Without a quorum, an unreadable object is asked for twice a second, but logged only once. */
const loggedFailures = new Set<string>();

async function readFromAllMembers<T extends ReportIdentity>(
  record: ClusterRecord,
  needed: readonly string[] | undefined,
  readOne: (member: string) => ReturnType<typeof readMemberDocument<T>>,
): Promise<T[]> {
  const found = await Promise.all(
    record.roster.map(async ({ name }) =>
      readOne(name).catch((error: unknown): "nothing" => {
        // One member's invalid object, however large, must not hide the others' reports.
        if (error instanceof BadObjectError) {
          logLine(`${name} is ignored: ${error.message}`);
          return "nothing";
        }
        if (!isObjectUnreadable(error) || (needed?.includes(name) ?? true)) throw error;
        const line = `going on without an object of ${name}: ${describeError(error)}`;
        if (!loggedFailures.has(line)) logLine(line);
        loggedFailures.add(line);
        return "nothing";
      }),
    ),
  );
  return found.flatMap((each) => (each !== "nothing" && "value" in each ? [each.value] : []));
}

export async function readMemberReport(
  store: ObjectStore,
  member: string,
  clusterUid: string,
): Promise<MemberReport | undefined> {
  const found = await readMemberDocument(store, bucketKeys.report(member), memberReportSchema, {
    member,
    clusterUid,
  });
  return found !== "nothing" && "value" in found ? found.value : undefined;
}

/** Replaces this member's report; no other member writes it. */
export async function putMemberReport(store: ObjectStore, report: MemberReport): Promise<void> {
  const text = `${toCanonicalJson(memberReportSchema.parse(report))}\n`;
  await replaceOwnObject(store, bucketKeys.report(report.member), text);
}

/**
 * Replaces an object that only this member writes, even an archived one. The bucket's policy
 * demands a condition for every put under control/.
 */
export async function replaceOwnObject(
  store: ObjectStore,
  key: string,
  text: string,
): Promise<void> {
  let etag: string | undefined;
  try {
    etag = (await store.get(key))?.etag;
  } catch (error) {
    if (!isCuredByNewVersion(error)) throw error;
    etag = await store.findEtag(key);
  }
  const condition: PutCondition = etag === undefined ? { ifNoneMatch: "*" } : { ifMatch: etag };
  if ((await store.put(key, text, condition)) === "refused") {
    throw new Error(`${key} changed while it was being replaced`);
  }
}

/** Writes an attestation. It is created once per epoch and never replaced. */
export async function putAttestation(
  store: ObjectStore,
  attestation: RollCallAttestation,
  metadata: Readonly<Record<string, string>> = {},
): Promise<"done" | "refused"> {
  const key = bucketKeys.attestation(attestation.epoch, attestation.member);
  const text = `${toCanonicalJson(attestationSchema.parse(attestation))}\n`;
  return store.put(key, text, { ifNoneMatch: "*" }, metadata);
}
