/** Defines API rules, each of which checks or corrects one AWS operation on its way to moto. */

import type { EmulatedAccountSettings } from "./account.ts";
import type { HttpResponse, AwsApiCall } from "./call.ts";
import { AwsApiError } from "./errors.ts";
import type { IamPolicyCache } from "./iam/policies.ts";
import type { IamPropagationTracker } from "./iam/propagation.ts";
import type { ApiCallParams } from "./params.ts";
import type { MotoClients } from "./motoClients.ts";

export interface ApiRuleContext {
  readonly clients: MotoClients;
  readonly account: EmulatedAccountSettings;
  readonly policies: IamPolicyCache;
  readonly propagation: IamPropagationTracker;
  /** Returns a target group's health states by "address:port", as the lab's balancers see them. */
  targetHealth(targetGroupArn: string): Readonly<Record<string, string>> | undefined;
}

/** Hooks around the forwarding of one operation to moto. Each hook may throw an AwsApiError. */
export interface ApiOperationRule {
  /** Refuses the call, or changes its parameters before moto sees them. */
  readonly before?: (
    call: AwsApiCall,
    context: ApiRuleContext,
  ) => Promise<ApiCallParams | undefined>;
  /** Responds to the call without forwarding it to moto. */
  readonly instead?: (
    call: AwsApiCall,
    context: ApiRuleContext,
  ) => Promise<HttpResponse> | HttpResponse;
  /** Corrects moto's response. */
  readonly after?: (
    response: HttpResponse,
    call: AwsApiCall,
    context: ApiRuleContext,
  ) => Promise<HttpResponse> | HttpResponse;
}

/** API rules by "service:Operation". */
export type ApiRulesByOperation = Readonly<Record<string, ApiOperationRule>>;

/** Builds a rule that only validates a call: it may throw, but changes nothing. */
export function validationRule(
  check: (call: AwsApiCall, clients: MotoClients, context: ApiRuleContext) => Promise<void> | void,
): ApiOperationRule {
  return {
    before: async (call, context) => {
      await check(call, context.clients, context);
      return undefined;
    },
  };
}

/** Throws for a parameter outside the space-separated list, which moto would silently ignore. */
export function rejectUnknownParams(params: ApiCallParams, known: string, where: string): void {
  const all = new Set(["Action", "Version", ...known.split(/\s+/)]);
  for (const [name] of params.entries()) {
    const [top = ""] = name.split(".");
    if (!all.has(top)) {
      throw new AwsApiError(
        "LabUnknownParameter",
        `The lab does not know the parameter ${top} of ${where}.`,
      );
    }
  }
}
