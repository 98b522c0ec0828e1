/** Runs the policy tests, and checks that every clause is needed. */

import { equivalent, loosened, type PolicyMutant } from "../../e2e/security/mutants.ts";
import { questions } from "../../e2e/security/questions/all.ts";
import { Asker, type Question } from "../../e2e/security/questions/question.ts";
import { requestOf, RoleKind } from "../../e2e/security/recording.ts";
import { decide } from "../../e2e/security/simulator.ts";
import {
  getPoliciesInForce,
  names,
  renderPolicyDocuments,
  scope,
  type Documents,
} from "../../support/policiesInForce.ts";

const documents = renderPolicyDocuments();
const all = Object.values(questions).flat();

async function hasExpectedVerdict(question: Question, policies: Documents): Promise<boolean> {
  const request = requestOf({ ...question, role: RoleKind.member }, scope, names);
  const { allowed } = await decide(request, getPoliciesInForce(question.as, policies));
  return allowed === question.allowed;
}

describe("what is refused, and what has to stay possible", () => {
  it.each(all.map((each) => [each.allowed ? "may" : "never", each.as, each.what, each] as const))(
    "%s: %s %s",
    async (_, __, ___, question) => {
      expect(await hasExpectedVerdict(question, documents)).toBe(true);
    },
  );
});

describe("each clause changes the answer to a question", () => {
  const askers: Readonly<Record<keyof Documents, readonly Asker[]>> = {
    member: [Asker.member, Asker.memberAlone],
    bastion: [Asker.bastion],
    bucket: Object.values(Asker),
    key: Object.values(Asker),
  };
  // These clauses matter only beside an attached policy, as in broadPolicy.test.ts.
  const againstBroadPolicies = /^NeverDecryptOtherMachinesKeys:|:PARAMETER_ARN$/;
  // The bucket's denials for machines would hide a loosened role. See combinedPolicies.test.ts.
  const Statement = documents.bucket.Statement.filter(
    ({ Sid }) => !/^(Members|OtherMachines)/.test(Sid),
  );
  const intact = { ...documents, bucket: { ...documents.bucket, Statement } };
  const mutants = (Object.keys(askers) as (keyof Documents)[]).flatMap((which) =>
    loosened(intact[which])
      .filter(({ what }) => !againstBroadPolicies.test(what))
      .map((mutant) => [which, mutant.what, mutant] as const),
  );

  /** The first request that the loosened policy allows although it must be denied. */
  async function findWronglyAllowed(
    which: keyof Documents,
    mutant: PolicyMutant,
  ): Promise<string | undefined> {
    const broken = { ...intact, [which]: mutant.document };
    for (const question of all) {
      const concerned =
        !question.allowed &&
        askers[which].includes(question.as) &&
        mutant.services.includes(question.action.split(":")[0] ?? "");
      if (concerned && !(await hasExpectedVerdict(question, broken))) return question.what;
    }
    return undefined;
  }

  it.each(mutants)("%s %s", async (which, what, mutant) => {
    const missed = await findWronglyAllowed(which, mutant);
    if (equivalent.some(({ mutants: each }) => each.test(what))) expect(missed).toBeUndefined();
    else expect(missed).toEqual(expect.any(String));
  });

  it("every mutant that is called equivalent exists", () => {
    const idle = equivalent.filter(
      ({ mutants: each }) => !mutants.some(([, what]) => each.test(what)),
    );
    expect(idle).toEqual([]);
  });
});
