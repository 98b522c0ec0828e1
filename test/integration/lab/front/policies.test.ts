/** Tests the lab's evaluation of IAM policies. */

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  matchesWildcard,
  parseIamPolicy,
  UnsupportedPolicyError,
  evaluatePolicy,
} from "../../../../lab/front/iam/evaluate.ts";

describe("policies", () => {
  const say = (
    statement: object,
    action: string,
    resource: string,
    context: Record<string, string[]> = {},
  ) =>
    evaluatePolicy(
      parseIamPolicy(JSON.stringify({ Version: "2012-10-17", Statement: statement })),
      {
        action,
        resource,
        context,
      },
    );
  const allow = { Effect: "Allow", Action: "s3:Get*", Resource: "arn:aws:s3:::b/x/*" };

  test("wildcards in actions and resources; what no statement allows is denied", () => {
    assert.equal(say(allow, "s3:GetObject", "arn:aws:s3:::b/x/1"), "allow");
    assert.equal(say(allow, "S3:getobject", "arn:aws:s3:::b/x/1"), "allow");
    assert.equal(say(allow, "s3:PutObject", "arn:aws:s3:::b/x/1"), "silent");
    assert.equal(say(allow, "s3:GetObject", "arn:aws:s3:::b/y/1"), "silent");
    assert.equal(matchesWildcard("a.c?", "abcd"), false);
  });

  test("a denial takes precedence", () => {
    const deny = { Effect: "Deny", Action: "*", Resource: "*" };
    assert.equal(say([allow, deny], "s3:GetObject", "arn:aws:s3:::b/x/1"), "deny");
  });

  test("conditions", () => {
    const under = (Condition: object, context: Record<string, string[]>) =>
      say({ ...allow, Condition }, "s3:GetObject", "arn:aws:s3:::b/x/1", context) === "allow";
    const cases: [object, Record<string, string[]>, boolean][] = [
      [{ StringEquals: { "aws:ResourceTag/m": "1" } }, { "aws:resourcetag/m": ["1"] }, true],
      [{ StringEquals: { "aws:ResourceTag/m": "1" } }, {}, false],
      [{ StringEqualsIfExists: { k: "1" } }, {}, true],
      [{ StringNotEquals: { k: "1" } }, {}, true],
      [{ StringNotEquals: { k: "1" } }, { k: ["1"] }, false],
      [{ StringLike: { k: ["a*", "b?"] } }, { k: ["bx"] }, true],
      [{ Bool: { k: "true" } }, { k: ["true"] }, true],
      [{ Bool: { k: "true" } }, { k: ["false"] }, false],
      [{ DateLessThan: { k: "2026-01-02T00:00:00Z" } }, { k: ["2026-01-01T23:59:59.9Z"] }, true],
      [{ DateLessThan: { k: "2026-01-02T00:00:00Z" } }, { k: ["2026-01-02T00:00:00.0Z"] }, false],
      [{ Null: { k: "true" } }, {}, true],
      [{ Null: { k: "false" } }, { k: ["x"] }, true],
      [{ Null: { k: "true", j: "true" } }, { j: ["x"] }, false],
      [{ ArnEquals: { k: "arn:aws:kms:*:1:key/*" } }, { k: ["arn:aws:kms:eu:1:key/2"] }, true],
      [{ ArnEquals: { k: "arn:aws:kms:*:1:key/*" } }, { k: ["arn:aws:kms:eu:2:key/2"] }, false],
      [{ "ForAnyValue:StringEquals": { k: ["a"] } }, { k: ["b", "a"] }, true],
      [{ "ForAllValues:StringEquals": { k: ["a"] } }, { k: ["b", "a"] }, false],
      [{ "ForAllValues:StringEquals": { k: ["a"] } }, {}, true],
      [{ StringEquals: { k: "${j}" } }, { k: ["x"], j: ["x"] }, true],
      [{ StringEquals: { k: "${absent}" } }, { k: ["x"] }, false],
    ];
    for (const [condition, context, wanted] of cases) {
      assert.equal(under(condition, context), wanted, JSON.stringify([condition, context]));
    }
  });

  test("what the evaluator does not know is an error, never a guess", () => {
    assert.throws(
      () =>
        say(
          { ...allow, Condition: { BinaryEquals: { k: "AA==" } } },
          "s3:GetObject",
          "arn:aws:s3:::b/x/1",
          { k: ["1"] },
        ),
      UnsupportedPolicyError,
    );
    assert.throws(
      () => parseIamPolicy(JSON.stringify({ Statement: { ...allow, NotPrincipal: "*" } })),
      UnsupportedPolicyError,
    );
    assert.throws(
      () => parseIamPolicy(JSON.stringify({ Statement: { Effect: "Maybe" } })),
      UnsupportedPolicyError,
    );
  });
});
