/** Tests the errors of the lab's S3 and SSM: unusable KMS keys, checksums and multipart uploads. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { region } from "../../../support/lab/frontSupport.ts";
import { aws, bucket } from "./runningFront.ts";

/** Returns the status, code and message with which a call fails, or "accepted". */
async function describeAnswer(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "accepted";
  } catch (error) {
    const { name, message, $metadata } = error as Error & { $metadata: { httpStatusCode: number } };
    return `${$metadata.httpStatusCode} ${name}: ${message}`.replace(/ID: [\w-]{36}/, "ID: …");
  }
}

/** Begins an upload of one part; returns the input that completes it. */
async function beginUpload(Bucket: string, Key: string) {
  const { UploadId } = await aws.s3.createMultipartUpload({ Bucket, Key });
  const { ETag } = await aws.s3.uploadPart({ Bucket, Key, UploadId, PartNumber: 1, Body: "part" });
  return { Bucket, Key, UploadId, MultipartUpload: { Parts: [{ ETag, PartNumber: 1 }] } };
}

test("S3 and SSM fail while their key awaits deletion or is disabled, and then recover", async () => {
  const KeyId = (await aws.kms.createKey({})).KeyMetadata?.Arn ?? "";
  const Bucket = "encrypted";
  await aws.s3.createBucket({ Bucket, CreateBucketConfiguration: { LocationConstraint: region } });
  const byDefault = { SSEAlgorithm: "aws:kms", KMSMasterKeyID: KeyId } as const;
  await aws.s3.putBucketEncryption({
    Bucket,
    ServerSideEncryptionConfiguration: {
      Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }],
    },
  });
  const [stored, unrelated] = [
    { Bucket, Key: "stored" },
    { Bucket, Key: "unrelated" },
  ];
  await aws.s3.putObject({ ...stored, Body: "x" });
  const secret = { Name: "/shop/key", Value: "x", Type: "SecureString", KeyId } as const;
  await aws.ssm.putParameter(secret);
  const [first, second] = [await beginUpload(Bucket, "a"), await beginUpload(Bucket, "b")];
  const named = { ServerSideEncryption: "aws:kms", SSEKMSKeyId: KeyId } as const;
  const useKey = (): Promise<string[]> =>
    Promise.all(
      [
        aws.s3.getObject(stored).then(({ Body }) => Body?.transformToString()),
        aws.s3.putObject({ Bucket, Key: "default", Body: "x" }),
        aws.s3.putObject({ Bucket: bucket, Key: "named", Body: "x", ...named }),
        aws.s3.copyObject({ Bucket: bucket, Key: "copy", CopySource: `${Bucket}/stored` }),
        aws.s3.createMultipartUpload({ Bucket, Key: "c" }),
        aws.s3.uploadPart({ Bucket, Key: "a", UploadId: first.UploadId, PartNumber: 2, Body: "x" }),
        aws.s3.completeMultipartUpload(second),
        aws.ssm.getParameter({ Name: secret.Name, WithDecryption: true }),
        aws.ssm.putParameter({ ...secret, Overwrite: true }),
      ].map(describeAnswer),
    );
  const listFailures = (code: string, state: string): string[] => [
    ...Array<string>(7).fill(`400 KMS.${code}: ${KeyId} is ${state}.`),
    ...Array<string>(2).fill(
      `400 InvalidKeyId: ${KeyId} is ${state}. (Service: AWSKMS; Status Code: 400; Error Code: ${code}; Request ID: …; Proxy: null)`,
    ),
  ];

  await aws.kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  assert.deepEqual(await useKey(), listFailures("KMSInvalidStateException", "pending deletion"));
  for (const change of ["enableKey", "disableKey", "scheduleKeyDeletion"] as const) {
    assert.equal(
      await describeAnswer(aws.kms[change]({ KeyId })),
      `400 KMSInvalidStateException: ${KeyId} is pending deletion.`,
    );
  }
  // None of these calls needs the key, so a cluster can still be inspected and deleted.
  await aws.s3.headObject(stored);
  await aws.s3.listObjectVersions({ Bucket });
  await aws.s3.putObject({ ...unrelated, Body: "x", ServerSideEncryption: "AES256" });
  await aws.s3.deleteObject(unrelated);
  await aws.ssm.getParameter({ Name: secret.Name });

  await aws.kms.cancelKeyDeletion({ KeyId });
  assert.deepEqual(await useKey(), listFailures("DisabledException", "disabled"));
  assert.equal(
    await describeAnswer(aws.kms.cancelKeyDeletion({ KeyId })),
    `400 KMSInvalidStateException: ${KeyId} is not pending deletion.`,
  );
  await aws.kms.enableKey({ KeyId });
  assert.deepEqual(await useKey(), Array<string>(9).fill("accepted"));
  await aws.kms.disableKey({ KeyId });
  assert.deepEqual(await useKey(), listFailures("DisabledException", "disabled"));
});

test("a put with an unknown key is refused", async () => {
  const id = "0b7c1d52-6f0e-4a39-9d41-52c8e7a0f3b6";
  const arn = `arn:aws:kms:${region}:123456789012:key/${id}`;
  const put = (SSEKMSKeyId: string): Promise<string> =>
    describeAnswer(
      aws.s3.putObject({
        Bucket: bucket,
        Key: "k",
        Body: "x",
        ServerSideEncryption: "aws:kms",
        SSEKMSKeyId,
      }),
    );
  const keys = [id, arn, arn.replace(region, "eu-west-1"), "shop"];
  assert.deepEqual(await Promise.all(keys.map(put)), [
    `400 KMS.NotFoundException: Key '${arn}' does not exist`,
    `400 KMS.NotFoundException: Key '${arn}' does not exist`,
    "400 KMS.NotFoundException: Invalid arn eu-west-1",
    "400 KMS.NotFoundException: Invalid keyId 'shop'",
  ]);
});

test("a put or a part with a wrong SHA-256 is refused", async () => {
  const ChecksumSHA256 = createHash("sha256").update("right").digest("base64");
  const object = { Bucket: bucket, Key: "summed" };
  const { UploadId } = await aws.s3.createMultipartUpload(object);
  const wrong = { ...object, Body: "wrong", ChecksumSHA256 };
  const expected = "400 BadDigest: The SHA256 you specified did not match the calculated checksum.";
  assert.equal(await describeAnswer(aws.s3.putObject(wrong)), expected);
  const part = aws.s3.uploadPart({ ...wrong, UploadId, PartNumber: 1 });
  assert.equal(await describeAnswer(part), expected);
  await aws.s3.putObject({ ...wrong, Body: "right", IfNoneMatch: "*" });
});

test("a conditional upload conflicts with a delete since it began, and a new one succeeds", async () => {
  const object = { Bucket: bucket, Key: "contested" };
  const complete = (upload: Awaited<ReturnType<typeof beginUpload>>): Promise<string> =>
    describeAnswer(aws.s3.completeMultipartUpload({ ...upload, IfNoneMatch: "*" }));
  await aws.s3.putObject({ ...object, Body: "x" });
  const upload = await beginUpload(bucket, object.Key);
  await aws.s3.deleteObject(object);
  assert.equal(
    await complete(upload),
    "409 ConditionalRequestConflict: The conditional request cannot succeed due to a conflicting operation against this resource.",
  );
  const again = await beginUpload(bucket, object.Key);
  assert.deepEqual([await complete(again), await complete(again)], ["accepted", "accepted"]);
});

test("an unknown or aborted upload cannot be completed or continued", async () => {
  const upload = await beginUpload(bucket, "aborted");
  const { Key, UploadId } = upload;
  await aws.s3.abortMultipartUpload({ Bucket: bucket, Key, UploadId });
  const calls = [
    aws.s3.completeMultipartUpload({ ...upload, UploadId: "unknown" }),
    aws.s3.completeMultipartUpload(upload),
    aws.s3.uploadPart({ Bucket: bucket, Key, UploadId, PartNumber: 2, Body: "x" }),
  ];
  assert.deepEqual(
    await Promise.all(calls.map(describeAnswer)),
    Array<string>(3).fill(
      "404 NoSuchUpload: The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.",
    ),
  );
});
