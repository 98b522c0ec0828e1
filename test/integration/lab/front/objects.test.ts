/** Tests the lab's S3 under concurrent calls. */

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { test } from "node:test";
import { eventually } from "../../../support/poll.ts";
import { aws, bucket } from "./runningFront.ts";

test("an object that is listed while its put is answered has one ETag, its content's", async () => {
  const content = randomBytes(96 * 2 ** 20);
  const listEtag = async () => {
    const { Contents = [] } = await aws.s3.listObjectsV2({ Bucket: bucket });
    return Contents[0]?.ETag ?? assert.fail("the object is not listed yet");
  };
  const etags = await Promise.all([
    aws.s3.putObject({ Bucket: bucket, Key: "large", Body: content }).then(({ ETag }) => ETag),
    eventually(listEtag, 60, 5),
  ]);
  const expected = `"${createHash("md5").update(content).digest("hex")}"`;
  assert.deepEqual(etags, [expected, expected]);
});
