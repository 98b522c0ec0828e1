/** Tests how the lab's AWS API reads requests. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import fc from "fast-check";
import { formatIpv4Address, cidrsOverlap } from "../../../../components/plan/network/ipv4.ts";
import { decodeAwsChunked } from "../../../../lab/front/chunked.ts";
import { parseCidrParam } from "../../../../lab/front/cidr.ts";
import { ApiCallParams } from "../../../../lab/front/params.ts";
import { parseRoute53Request } from "../../../../lab/front/route53Operation.ts";
import { parseS3Request } from "../../../../lab/front/s3Operation.ts";

describe("reading requests", () => {
  const raw = (method: string, target: string, host = "127.0.0.1", headers = {}) => ({
    method,
    target,
    headers: { host, ...headers },
    body: Buffer.alloc(0),
    fromMachine: false,
  });

  test("S3 by path and by host are the same", () => {
    const byPath = parseS3Request(raw("GET", "/bucket/a/b%20c?versionId=1"));
    const byHost = parseS3Request(
      raw("GET", "/a/b%20c?versionId=1", "bucket.s3.eu-central-1.amazonaws.com"),
    );
    assert.deepEqual(byHost, byPath);
    assert.equal(byPath.operation, "GetObject");
    assert.equal(byPath.params.text("Key"), "a/b c");
    assert.equal(byHost.pathStyleTarget, "/bucket/a/b%20c?versionId=1");
    assert.equal(
      parseS3Request(raw("GET", "/", "s3.eu-central-1.amazonaws.com")).operation,
      "ListBuckets",
    );
  });

  test("S3 operations by method and sub-resource", () => {
    const name = (method: string, target: string, headers = {}) =>
      parseS3Request(raw(method, target, "127.0.0.1", headers)).operation;
    assert.equal(name("PUT", "/b"), "CreateBucket");
    assert.equal(name("GET", "/b?list-type=2&prefix=x"), "ListObjectsV2");
    assert.equal(name("GET", "/b?versions"), "ListObjectVersions");
    assert.equal(name("PUT", "/b?publicAccessBlock"), "PutPublicAccessBlock");
    assert.equal(name("PUT", "/b/k?partNumber=1&uploadId=u"), "UploadPart");
    assert.equal(name("POST", "/b/k?uploads"), "CreateMultipartUpload");
    assert.equal(name("PUT", "/b/k", { "x-amz-copy-source": "/b/j" }), "CopyObject");
    assert.equal(name("PUT", "/b?acl"), "PUT ?acl");
  });

  test("Route 53 by path", () => {
    const { operation, params } = parseRoute53Request(
      raw("GET", "/2013-04-01/hostedzone/Z1/rrset?maxitems=1"),
    );
    assert.equal(operation, "ListResourceRecordSets");
    assert.equal(params.text("Id"), "Z1");
    assert.equal(
      parseRoute53Request(raw("GET", "/2013-04-01/healthcheck")).operation,
      "GET /healthcheck",
    );
  });

  test("parameters of forms and of JSON are read alike", () => {
    const form = ApiCallParams.fromForm("Tags.member.2.Key=b&Tags.member.1.Key=a&X=1");
    const json = ApiCallParams.fromJson({ Tags: [{ Key: "a" }, { Key: "b" }], X: 1 });
    for (const params of [form, json]) {
      assert.deepEqual(
        params.items("Tags").map((tag) => tag.text("Key")),
        ["a", "b"],
      );
      assert.equal(params.text("X"), "1");
      assert.equal(params.has("Tags"), true);
      assert.equal(params.has("Tag"), false);
    }
  });

  test("aws-chunked bodies: signed or not, with trailers; incomplete ones are refused", () => {
    const body =
      "4;chunk-signature=00\r\nabcd\r\n2\r\nef\r\n0\r\nx-amz-checksum-crc32:AA==\r\n\r\n";
    assert.deepEqual(decodeAwsChunked(Buffer.from(body)), {
      body: Buffer.from("abcdef"),
      trailers: { "x-amz-checksum-crc32": "AA==" },
    });
    for (const length of [3, 24, 30]) {
      assert.throws(() => decodeAwsChunked(Buffer.from(body.slice(0, length))), /aws-chunked/);
    }
  });

  test("CIDR blocks: there and back, and overlap is symmetric", () => {
    const block = fc
      .tuple(fc.nat(2 ** 32 - 1), fc.integer({ min: 8, max: 30 }))
      .map(([at, prefix]) => {
        const size = 2 ** (32 - prefix);
        return `${formatIpv4Address(at - (at % size))}/${prefix}`;
      });
    fc.assert(
      fc.property(block, block, (a, b) => {
        const [x, y] = [parseCidrParam(a), parseCidrParam(b)];
        assert.equal(`${formatIpv4Address(x.first)}/${x.prefix}`, a);
        assert.equal(cidrsOverlap(x, y), cidrsOverlap(y, x));
        assert.equal(cidrsOverlap(x, x), true);
      }),
    );
    assert.throws(() => parseCidrParam("10.0.0.1/24"), /has bits set beyond its prefix/);
    assert.throws(() => parseCidrParam("10.0.0.0/33"), /is not a valid CIDR block/);
  });
});
