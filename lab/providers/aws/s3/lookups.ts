/** Invokes that read and list S3 objects. */

import { messageOf } from "../../shared/errors.ts";
import { defineInvoke } from "../../shared/resource.ts";
import { number, text } from "../../shared/schema.ts";
import { fromTagList } from "../awsResource.ts";
import type { Aws } from "../environment.ts";
import { codeOf, unlessMissing } from "../waiting.ts";

/** Content types that the real provider returns as text; for all others it returns only metadata. */
const readable =
  /^(text\/.+|application\/(atom\+xml|json|ld\+json|x-csh|x-httpd-php|x-sh|x-sql|xhtml\+xml|xml|yaml))$/;

/** aws.s3.getObject. A missing object or bucket is an error. */
export const getObject = defineInvoke({
  token: "aws:s3/getObject:getObject",
  fields: {
    bucket: text({ required: true }),
    key: text({ required: true }),
    versionId: text(),
  },
  call: async ({ bucket, key, versionId }, aws: Aws) => {
    const place = { Bucket: bucket, Key: key, VersionId: versionId };
    const head = await unlessMissing(["NotFound", "NoSuchKey", "NoSuchBucket"], () =>
      aws.s3.headObject(place),
    );
    if (head === undefined) {
      throw new Error(`reading S3 Bucket (${bucket}) Object (${key}): couldn't find resource`);
    }
    const { ContentType = "" } = head;
    const content = readable.test(ContentType) ? await aws.s3.getObject(place) : undefined;
    const tags = await unlessMissing(["NoSuchTagSet"], () => aws.s3.getObjectTagging(place));
    const told = {
      body: await content?.Body?.transformToString(),
      cacheControl: head.CacheControl,
      sseKmsKeyId: head.SSEKMSKeyId,
      serverSideEncryption: head.ServerSideEncryption,
      versionId: head.VersionId,
    };
    return {
      id: `${bucket}/${key}${versionId === undefined ? "" : `@${versionId}`}`,
      arn: `arn:${aws.partition}:s3:::${bucket}/${key}`,
      bucket,
      key,
      region: aws.region,
      contentType: ContentType,
      contentLength: head.ContentLength ?? 0,
      etag: (head.ETag ?? "").replaceAll('"', ""),
      lastModified: head.LastModified?.toUTCString() ?? "",
      metadata: head.Metadata ?? {},
      storageClass: head.StorageClass ?? "STANDARD",
      tags: fromTagList(tags?.TagSet),
      ...Object.fromEntries(
        Object.entries(told).flatMap(([name, value]) =>
          value === undefined ? [] : [[name, value]],
        ),
      ),
    };
  },
});

/** aws.s3.getObjects. `maxKeys` counts all keys, not those of a page. Where nothing matches, the list is empty. */
export const getObjects = defineInvoke({
  token: "aws:s3/getObjects:getObjects",
  fields: {
    bucket: text({ required: true }),
    prefix: text(),
    delimiter: text(),
    startAfter: text(),
    maxKeys: number(),
  },
  call: async ({ bucket, maxKeys = 1000, ...where }, aws: Aws) => {
    const keys: string[] = [];
    const commonPrefixes: string[] = [];
    let more: string | undefined;
    do {
      const page = await aws.s3
        .listObjectsV2({
          Bucket: bucket,
          Prefix: where.prefix,
          Delimiter: where.delimiter,
          StartAfter: where.startAfter,
          MaxKeys: Math.min(maxKeys, 1000),
          ContinuationToken: more,
        })
        .catch((error: unknown) => {
          const reason = `${codeOf(error)}: ${messageOf(error)}`;
          throw new Error(`listing S3 Bucket (${bucket}) Objects: ${reason}`);
        });
      keys.push(...(page.Contents ?? []).flatMap(({ Key }) => Key ?? []));
      commonPrefixes.push(...(page.CommonPrefixes ?? []).flatMap(({ Prefix }) => Prefix ?? []));
      more = page.NextContinuationToken;
    } while (more !== undefined && keys.length < maxKeys);
    return {
      ...{ id: bucket, bucket, region: aws.region, maxKeys },
      ...{ keys: keys.slice(0, maxKeys), commonPrefixes, owners: [], requestCharged: "" },
    };
  },
});
