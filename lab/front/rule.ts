/** Defines rules, which check or correct one operation each. */

import type { Account } from "./account.ts";
import type { Answer, Call } from "./call.ts";
import { AwsError } from "./errors.ts";
import type { Propagation } from "./iam/propagation.ts";
import type { Params } from "./params.ts";
import type { Records } from "./records.ts";

/** What rules may use. */
export interface RuleContext {
  readonly records: Records;
  readonly account: Account;
  readonly propagation: Propagation;
  /** Health of targets as the lab's balancers see it: balancer's target group -> "address:port" -> state. */
  targetHealth(targetGroupArn: string): Readonly<Record<string, string>> | undefined;
}

/** What the front does about one operation besides passing it on. Every part may throw an AwsError. */
export interface Rule {
  /** Refuses the call, or changes its parameters before moto sees them. */
  readonly before?: (call: Call, context: RuleContext) => Promise<Params | undefined>;
  /** Answers instead of moto. */
  readonly instead?: (call: Call, context: RuleContext) => Promise<Answer> | Answer;
  /** Corrects moto's answer. */
  readonly after?: (answer: Answer, call: Call, context: RuleContext) => Promise<Answer> | Answer;
}

/** Rules by "service:Operation". */
export type Rules = Readonly<Record<string, Rule>>;

/** A rule that only looks and refuses. */
export function refusing(
  check: (call: Call, records: Records, context: RuleContext) => Promise<void> | void,
): Rule {
  return {
    before: async (call, context) => {
      await check(call, context.records, context);
      return undefined;
    },
  };
}

/** Throws for a parameter that is not among the `known` ones, with spaces between them: it would be recorded and have no effect. */
export function onlyKnown(params: Params, known: string, where: string): void {
  const all = new Set(["Action", "Version", ...known.split(/\s+/)]);
  for (const [name] of params.entries()) {
    const [top = ""] = name.split(".");
    if (!all.has(top)) {
      throw new AwsError(
        "LabUnknownParameter",
        `The lab does not know the parameter ${top} of ${where}.`,
      );
    }
  }
}
