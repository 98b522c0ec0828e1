/** Imports another cluster's data as a backup of this one. */

import { paginateListObjectsV2, S3, S3ServiceException } from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";
import { z } from "zod";
import { memberNamePattern } from "../../../components/contract/memberName.ts";
import { memberNames, storage, thinnedTag } from "../../../components/contract/storage.ts";
import { clusterOf, fencingProblem } from "../aws/fencing.ts";
import { askBesideEtcd } from "../remote/agentCalls.ts";
import { parsed } from "../terminal/untrustedText.ts";
import { options, UsageError } from "../terminal/errors.ts";
import { progress } from "../terminal/progress.ts";
import { SshSession } from "../remote/sshSession.ts";
import { pulumi, readStack } from "../stack/outputs.ts";

const usage = `import-backup.ts --from BUCKET [--key backups/m1/….db] [--uid UUID --confirm CLUSTER]
Makes a backup of this stack's cluster from another cluster's bucket, or from that bucket's copy in another region: from the newest backup and
the log after it, or from one backup (--key). restore.ts then restores it. This cluster must be new, and enough of its members fenced that it
has no quorum. Without --uid (the other cluster's clusterUid) and --confirm (this cluster's name) it changes nothing, and prints what it would
do and the options for it. The other cluster's bucket is only read.`;

/** The tag that lets the bucket's lifecycle delete an object within days. */
const expires = `${thinnedTag.key}=${thinnedTag.value}`;

/** Number of parallel copies. */
const atOnce = 16;

/** More than any cluster record has; any member can write this object. */
const mostRecordBytes = 2 ** 20;

const recordSchema = z.object({
  clusterUid: z.uuid(),
  generation: z.int().min(1),
  source: z.object({
    kind: z.enum(["new", "snapshot"]),
    key: z
      .string()
      .regex(/^control\/sources\/[0-9a-f]{64}$/)
      .optional(),
  }),
});

/** The parts of a cluster's record that are used. */
export type RecordFacts = z.infer<typeof recordSchema>;

/** The facts behind the decision. */
export interface ImportFacts {
  /** The uid that was typed. */
  readonly uid: string;
  readonly other: RecordFacts;
  readonly own: RecordFacts;
  /** Keys of the other cluster's backups. */
  readonly keys: readonly string[];
  /** The key that was named. */
  readonly key: string | undefined;
  /** This cluster's members, each with the reason why it may still run; undefined when it is fenced. */
  readonly members: readonly { readonly name: string; readonly alive: string | undefined }[];
}

/** What to copy from the other cluster's bucket. */
export interface Import {
  readonly key: string;
  /** Where the log after the backup begins, as the journal's keys have it; absent for a backup that was named. */
  readonly logFrom?: string;
}

/** A backup's key: its member, its generation, and how new it is. */
const keyPattern = new RegExp(
  String.raw`^backups/${memberNamePattern}/((g\d{6})-t\d{10}-i\d{16})-r\d{16}-\d{8}T\d{6}Z-[0-9a-f]{64}\.db$`,
);

/** Decides what to copy; throws when nothing may be imported. */
export function decide({ uid, other, own, keys, key, members }: ImportFacts): Import {
  if (other.clusterUid !== uid) {
    throw new Error(
      `the bucket belongs to cluster ${other.clusterUid}, not ${uid}; check that it is the right bucket`,
    );
  }
  if (own.clusterUid === uid) {
    throw new Error(`${uid} is this cluster: its backups are already there, use restore.ts --copy`);
  }
  if (own.generation !== 1 || own.source.kind !== "new") {
    throw new Error(
      `this cluster is at generation ${own.generation}, from a ${own.source.kind} source: another cluster's data can be imported only into a new cluster; create one`,
    );
  }
  const off = members.filter(({ alive }) => alive === undefined).length;
  const needed = Math.ceil(members.length / 2);
  if (off < needed || members.length === off) {
    const alive = members.flatMap(({ name, alive: why }) =>
      why === undefined ? [] : [`${name}: ${why}`],
    );
    throw new Error(
      `${off} of ${members.length} members are fenced; ${needed} must be, so that there is no quorum, and one must stay to do the restore (so a cluster of one cannot import): ${alive.join("; ")}`,
    );
  }
  const generation = `g${String(other.generation).padStart(6, "0")}`;
  // A compromised member may invent later generations.
  const isOwn = (of: string): boolean => of <= generation;
  const found = keys
    .flatMap((each) => {
      const [, rank = "", of = ""] = keyPattern.exec(each) ?? [];
      return rank === "" || !isOwn(of) || (key ?? each) !== each ? [] : [{ each, rank, of }];
    })
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .at(-1);
  if (found === undefined) {
    throw new Error(
      key === undefined
        ? "there is no backup in that bucket"
        : `${key} is not among the ${keys.length} backups in that bucket`,
    );
  }
  // A generation that has no backup yet continues from its source.
  const logFrom = found.of === generation ? found.rank : generation;
  return { key: found.each, ...(key === undefined ? { logFrom } : {}) };
}

async function recordOf(client: S3, bucket: string): Promise<RecordFacts> {
  const { Body, ContentLength = 0 } = await client.getObject({
    Bucket: bucket,
    Key: storage.record,
  });
  const text = ContentLength > mostRecordBytes ? "" : await Body?.transformToString();
  try {
    return parsed(recordSchema, text ?? "");
  } catch {
    throw new Error(`${storage.record} in ${bucket} is not a cluster's record`);
  }
}

async function keysIn(
  client: S3,
  bucket: string,
  prefix: string,
  after?: string,
): Promise<string[]> {
  const keys: string[] = [];
  const list = { Bucket: bucket, Prefix: prefix, StartAfter: after };
  for await (const page of paginateListObjectsV2({ client }, list))
    keys.push(...(page.Contents ?? []).map(({ Key }) => Key ?? ""));
  return keys;
}

/** The log from a position to the end of its generation, and the leader reports. */
async function logKeys(client: S3, bucket: string, from: string): Promise<string[]> {
  const [generation = ""] = from.split("-");
  const lists = memberNames.flatMap((member) => [
    ...[storage.journal(member), storage.recentArchive(member)].map(async (folder) =>
      keysIn(client, bucket, `${folder}${generation}-`, folder + from),
    ),
    keysIn(client, bucket, `${storage.leaderReports(member)}${generation}-`),
  ]);
  return (await Promise.all(lists)).flat();
}

/**
 * Copies objects to where this cluster's agents find another one's, each once, so that it can be repeated. The record comes last.
 *
 * @param from the other cluster's bucket
 * @param to `keyArn` is the key of this cluster's bucket: some accounts refuse a put that does not name it
 */
export async function copyObjects(
  client: S3,
  from: string,
  to: { bucket: string; keyArn: string | undefined; uid: string; keys: readonly string[] },
): Promise<void> {
  const { bucket, keyArn, uid, keys } = to;
  const encryption =
    keyArn === undefined ? {} : ({ ServerSideEncryption: "aws:kms", SSEKMSKeyId: keyArn } as const);
  const copy = async (key: string, condition: { IfNoneMatch?: string }): Promise<void> => {
    const { Body } = await client.getObject({ Bucket: from, Key: key });
    if (Body === undefined) throw new Error(`${key} has no content`);
    const place = { Bucket: bucket, Key: storage.imported(uid) + key, Tagging: expires };
    try {
      // The bucket's lifecycle removes uploads that were not completed.
      await new Upload({
        client,
        params: { ...place, Body, ...condition, ...encryption },
        leavePartsOnError: true,
      }).done();
    } catch (error) {
      const isThere = error instanceof S3ServiceException && error.$metadata.httpStatusCode === 412;
      if (!isThere) throw error;
    }
  };
  for (let at = 0; at < keys.length; at += atOnce) {
    await Promise.all(
      keys.slice(at, at + atOnce).map(async (key) => copy(key, { IfNoneMatch: "*" })),
    );
  }
  await copy(storage.record, {});
}

/** Runs the command `import-backup`; returns its exit code. */
export async function importBackup(): Promise<number> {
  const { values } = options(usage, {
    from: { type: "string" },
    uid: { type: "string" },
    key: { type: "string" },
    confirm: { type: "string" },
    help: { type: "boolean" },
  } as const);
  if (values.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const { from, uid, key, confirm } = values;
  if (from === undefined || (confirm !== undefined && uid === undefined)) {
    throw new UsageError(`${from === undefined ? "--from" : "--uid"} is missing\nusage: ${usage}`);
  }
  const stack = await readStack();
  const cluster = await clusterOf(stack.members);
  if (confirm !== undefined && confirm !== cluster) {
    throw new Error(`this is the cluster ${cluster}, not ${confirm}`);
  }
  const { backupBucket } = z
    .object({ backupBucket: z.string().regex(/^[a-z0-9][a-z0-9.-]{2,62}$/) })
    .parse(JSON.parse(await pulumi("stack", "output", "--json")));
  const client = new S3({ followRegionRedirects: true });
  const other = await recordOf(client, from);
  const states = await Promise.all(
    stack.members.map(async (each) => ({ name: each.name, alive: await fencingProblem(each) })),
  );
  const wanted = decide({
    uid: uid ?? other.clusterUid,
    key,
    other,
    own: await recordOf(client, backupBucket),
    keys: await keysIn(client, from, "backups/m"),
    members: states,
  });
  const log =
    wanted.logFrom === undefined
      ? []
      : [
          ...(await logKeys(client, from, wanted.logFrom)),
          // A generation with a backup no longer needs its source, which a copy in another region may lack.
          ...(wanted.logFrom.includes("-") || other.source.key === undefined
            ? []
            : [other.source.key]),
        ];
  const after = log.length === 0 ? "" : `, and ${log.length} objects of the log after it`;
  process.stdout.write(`${wanted.key}${after}\n`);
  if (confirm === undefined) {
    process.stdout.write(
      `nothing was changed; to import this into ${cluster}: --uid ${other.clusterUid} --confirm ${cluster}\n`,
    );
    return 0;
  }
  const keys = [wanted.key, ...log];
  const { SSEKMSKeyId: keyArn } = await client.headObject({
    Bucket: backupBucket,
    Key: storage.record,
  });
  await progress.during("copying", async () =>
    copyObjects(client, from, { bucket: backupBucket, keyArn, uid: other.clusterUid, keys }),
  );
  const session = new SshSession(stack);
  const running = states.flatMap(({ name, alive }) => (alive === undefined ? [] : [name]));
  const member = await session.reachable(running);
  const backup = await progress.during(`${member} makes a backup of it`, async () =>
    askBesideEtcd(session, member, "import", { uid: other.clusterUid, key }),
  );
  process.stderr.write(
    `revision ${backup.revision}; continue with restore.ts --copy, or delete this backup: while ${cluster} is at generation 1, a roll call may choose it\n`,
  );
  // The last line is for scripts.
  process.stdout.write(`${backup.key}\n`);
  return 0;
}
