/** Tests a member's permissions on the journal. */

import { buildMemberRolePolicy } from "../../../components/plan/policies/iamDocuments.ts";

const member = {
  partition: "aws",
  region: "eu-central-1",
  accountId: "123456789012",
  cluster: "etcd-dev",
  keyArn: "arn:aws:kms:eu-central-1:123456789012:key/0000",
  volumeSizeGiB: 20,
  member: "m1",
  zone: "eu-central-1a",
  bucketArn: "arn:aws:s3:::etcd-dev-bucket",
};

/** Statements that name the journal: what they allow, where, and on which condition. */
function aboutTheJournal(journal: boolean, objectTags: readonly string[] = []): unknown[] {
  return buildMemberRolePolicy({ ...member, journal, objectTags }).Statement.flatMap(
    (statement) => {
      const places = [statement.Resource ?? []].flat().filter((each) => each.includes("/journal/"));
      return places.map((place) => [statement.Action, place, statement.Condition]);
    },
  );
}

describe("a member's role and the journal", () => {
  it("reads all of it, and adds to its own part, which it can let expire but not replace", () => {
    expect(aboutTheJournal(true)).toEqual([
      ["s3:GetObject", `${member.bucketArn}/journal/*`, undefined],
      [
        "s3:PutObject",
        `${member.bucketArn}/journal/m1/*`,
        { Null: { "s3:if-none-match": "false" } },
      ],
      [
        "s3:PutObjectTagging",
        `${member.bucketArn}/journal/m1/g*`,
        expect.objectContaining({ StringEquals: expect.anything() as unknown }),
      ],
    ]);
  });

  it("gives it the tags that everything in the bucket has", () => {
    expect(aboutTheJournal(true, ["DataClass"])).toContainEqual([
      "s3:PutObjectTagging",
      `${member.bucketArn}/journal/m1/*`,
      {
        Null: { "s3:RequestObjectTagKeys": "false" },
        "ForAllValues:StringEquals": { "s3:RequestObjectTagKeys": ["DataClass"] },
      },
    ]);
  });

  it("still reads it where the setting is off: the newest writes may be there, and members that are not updated yet look for them", () => {
    expect(aboutTheJournal(false)).toEqual([
      ["s3:GetObject", `${member.bucketArn}/journal/*`, undefined],
      // It can let its old log expire, but add none.
      [
        "s3:PutObject",
        `${member.bucketArn}/journal/m1/marked/*`,
        { Null: { "s3:if-none-match": "false" } },
      ],
      aboutTheJournal(true)[2],
    ]);
    expect(buildMemberRolePolicy({ ...member, journal: false })).toEqual(
      buildMemberRolePolicy(member),
    );
  });
});
