/** Lists the rules by which the lab corrects moto. */

import type { ApiRulesByOperation } from "../rule.ts";
import { elasticIpApiRules } from "./addresses.ts";
import { loadBalancerApiRules } from "./balancers.ts";
import { instanceOfferingApiRules } from "./capacity.ts";
import { stsApiRules } from "./sts.ts";
import { networkInterfaceApiRules } from "./interfaces.ts";
import { instanceApiRules } from "./instances.ts";
import { keyStateApiRules } from "./keyStates.ts";
import { notFoundApiRules } from "./notFound.ts";
import { monitoringApiRules } from "./monitoring.ts";
import { vpcApiRules } from "./network.ts";
import { iamAndKmsApiRules } from "./policies.ts";
import { serviceQuotasApiRules } from "./quotas.ts";
import { ssmS3Route53ApiRules } from "./stores.ts";
import { ebsVolumeApiRules } from "./volumes.ts";

/** The API rules that keep no state of their own. An operation has at most one rule. */
export const statelessApiRules: ApiRulesByOperation = mergeApiRules(
  elasticIpApiRules,
  loadBalancerApiRules,
  instanceOfferingApiRules,
  stsApiRules,
  networkInterfaceApiRules,
  instanceApiRules,
  notFoundApiRules,
  monitoringApiRules,
  vpcApiRules,
  iamAndKmsApiRules,
  keyStateApiRules,
  serviceQuotasApiRules,
  ssmS3Route53ApiRules,
  ebsVolumeApiRules,
);

function mergeApiRules(...parts: readonly ApiRulesByOperation[]): ApiRulesByOperation {
  const merged: Record<string, ApiRulesByOperation[string]> = {};
  for (const part of parts) {
    for (const [name, rule] of Object.entries(part)) {
      if (merged[name] !== undefined) throw new Error(`two rules for ${name}`);
      merged[name] = rule;
    }
  }
  return merged;
}
