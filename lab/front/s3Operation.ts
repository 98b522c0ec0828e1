/** Works out which S3 operation a request is. */

import { ApiCallParams } from "./params.ts";
import type { RawHttpRequest } from "./call.ts";
import { getRequestHeader, splitPathAndQuery } from "./signature.ts";

/** A parsed S3 request. REST has no operation name, only a method, path and sub-resource. */
export interface ParsedS3Request {
  readonly operation: string;
  readonly params: ApiCallParams;
  /** The request's path and query in path-style addressing, as they are sent to moto. */
  readonly pathStyleTarget: string;
}

/** Sub-resources of a bucket and the operations they stand for, by method. */
const bucketOperationsBySubresource: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  policy: { GET: "GetBucketPolicy", PUT: "PutBucketPolicy", DELETE: "DeleteBucketPolicy" },
  versioning: { GET: "GetBucketVersioning", PUT: "PutBucketVersioning" },
  lifecycle: {
    GET: "GetBucketLifecycleConfiguration",
    PUT: "PutBucketLifecycleConfiguration",
    DELETE: "DeleteBucketLifecycle",
  },
  encryption: {
    GET: "GetBucketEncryption",
    PUT: "PutBucketEncryption",
    DELETE: "DeleteBucketEncryption",
  },
  publicAccessBlock: {
    GET: "GetPublicAccessBlock",
    PUT: "PutPublicAccessBlock",
    DELETE: "DeletePublicAccessBlock",
  },
  ownershipControls: {
    GET: "GetBucketOwnershipControls",
    PUT: "PutBucketOwnershipControls",
    DELETE: "DeleteBucketOwnershipControls",
  },
  tagging: { GET: "GetBucketTagging", PUT: "PutBucketTagging", DELETE: "DeleteBucketTagging" },
  replication: {
    GET: "GetBucketReplication",
    PUT: "PutBucketReplication",
    DELETE: "DeleteBucketReplication",
  },
  "object-lock": { GET: "GetObjectLockConfiguration", PUT: "PutObjectLockConfiguration" },
  logging: { GET: "GetBucketLogging", PUT: "PutBucketLogging" },
  location: { GET: "GetBucketLocation" },
  versions: { GET: "ListObjectVersions" },
  uploads: { GET: "ListMultipartUploads" },
  delete: { POST: "DeleteObjects" },
  // No cluster uses the settings below, but the provider reads them all for every bucket.
  accelerate: { GET: "GetBucketAccelerateConfiguration" },
  acl: { GET: "GetBucketAcl" },
  cors: { GET: "GetBucketCors" },
  requestPayment: { GET: "GetBucketRequestPayment" },
  website: { GET: "GetBucketWebsite" },
};

/** The path of S3 Control's tagging calls, which name a bucket by its ARN. */
const s3ControlTagsPathPattern = /^\/v20180820\/tags\/.*%3A([^/]+)$/;
const s3ControlOperationByMethod: Readonly<Record<string, string>> = {
  GET: "ListTagsForResource",
  POST: "TagResource",
  DELETE: "UntagResource",
};

/** Sub-resources that the lab does not support, listed so that the error can name them. */
const unsupportedS3Subresources = [
  "accelerate",
  "acl",
  "analytics",
  "attributes",
  "cors",
  "intelligent-tiering",
  "inventory",
  "legal-hold",
  "logging",
  "metrics",
  "notification",
  "object-lock",
  "policyStatus",
  "replication",
  "requestPayment",
  "restore",
  "retention",
  "select",
  "torrent",
  "website",
] as const;

function parseBucketAndKey(request: RawHttpRequest): { bucket: string; key: string; path: string } {
  const { path } = splitPathAndQuery(request.target);
  const host = (getRequestHeader(request, "host") ?? "").replace(/:\d+$/, "");
  const virtual = /^(.+)\.s3[.-](?:[a-z0-9-]+\.)?amazonaws\.com$/.exec(host)?.[1];
  const [bucket = "", ...rest] =
    virtual === undefined ? path.slice(1).split("/") : [virtual, ...path.slice(1).split("/")];
  const key = rest.join("/");
  return { bucket, key: decodeURIComponent(key), path: bucket === "" ? "/" : `/${bucket}/${key}` };
}

function identifyS3Operation(
  method: string,
  bucket: string,
  key: string,
  query: URLSearchParams,
  copy: boolean,
): string {
  if (bucket === "") return method === "GET" ? "ListBuckets" : `${method} /`;
  const sub = Object.keys(bucketOperationsBySubresource).find((name) => query.has(name));
  if (key === "" && sub !== undefined) {
    return bucketOperationsBySubresource[sub]?.[method] ?? `${method} ?${sub}`;
  }
  const unknown = unsupportedS3Subresources.find((name) => query.has(name));
  if (unknown !== undefined) return `${method} ?${unknown}`;
  if (key === "") {
    const plain: Record<string, string> = {
      GET: query.get("list-type") === "2" ? "ListObjectsV2" : "ListObjects",
      HEAD: "HeadBucket",
      PUT: "CreateBucket",
      DELETE: "DeleteBucket",
    };
    return plain[method] ?? `${method} (bucket)`;
  }
  if (query.has("tagging")) {
    return (
      { GET: "GetObjectTagging", PUT: "PutObjectTagging", DELETE: "DeleteObjectTagging" }[method] ??
      method
    );
  }
  if (query.has("uploads") && method === "POST") return "CreateMultipartUpload";
  if (query.has("uploadId")) {
    return (
      {
        GET: "ListParts",
        PUT: "UploadPart",
        POST: "CompleteMultipartUpload",
        DELETE: "AbortMultipartUpload",
      }[method] ?? method
    );
  }
  const plain: Record<string, string> = {
    GET: "GetObject",
    HEAD: "HeadObject",
    PUT: copy ? "CopyObject" : "PutObject",
    DELETE: "DeleteObject",
  };
  return plain[method] ?? `${method} (object)`;
}

/** Returns the object that a CopyObject reads; undefined for any other request. */
export function parseCopySource(
  request: RawHttpRequest,
): { Bucket: string; Key: string; VersionId: string | undefined } | undefined {
  const source = getRequestHeader(request, "x-amz-copy-source");
  if (source === undefined) return undefined;
  const [path = "", VersionId] = source.split("?versionId=");
  const [, Bucket = "", Key = ""] = /^\/?([^/]+)\/(.*)$/s.exec(decodeURIComponent(path)) ?? [];
  return { Bucket, Key, VersionId };
}

/** Parses an S3 request, path style or virtual-hosted. */
export function parseS3Request(request: RawHttpRequest): ParsedS3Request {
  const { path: rawPath, query } = splitPathAndQuery(request.target);
  const tagged = s3ControlTagsPathPattern.exec(rawPath)?.[1];
  if (tagged !== undefined) {
    return {
      operation: s3ControlOperationByMethod[request.method] ?? `${request.method} (tags)`,
      params: ApiCallParams.fromJson({ Bucket: tagged }),
      pathStyleTarget: request.target,
    };
  }
  const { bucket, key, path } = parseBucketAndKey(request);
  const search = new URLSearchParams(query);
  const operation = identifyS3Operation(
    request.method,
    bucket,
    key,
    search,
    getRequestHeader(request, "x-amz-copy-source") !== undefined,
  );
  const values: Record<string, string> = Object.fromEntries(search);
  return {
    operation,
    params: ApiCallParams.fromJson({
      ...values,
      ...(bucket === "" ? {} : { Bucket: bucket }),
      ...(key === "" ? {} : { Key: key }),
    }),
    pathStyleTarget: query === "" ? path : `${path}?${query}`,
  };
}
