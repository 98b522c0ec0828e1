/** AWS's rules for the states of KMS keys, and what a service answers if it cannot use its key. */

import { labAccountId } from "../../paths.ts";
import type { AwsApiCall } from "../call.ts";
import { AwsApiError, appendKmsOrigin } from "../errors.ts";
import type { IamPolicyCache } from "../iam/policies.ts";
import type { MotoClients } from "../motoClients.ts";
import { validationRule, type ApiRulesByOperation } from "../rule.ts";
import { checkParamRange } from "./paramChecks.ts";

/** KMS's error for a key that cannot encrypt or decrypt. */
interface KeyRefusal {
  readonly code: "NotFoundException" | "KMSInvalidStateException" | "DisabledException";
  readonly message: string;
}

function describeUnknownKey(region: string, keyId: string): string {
  const prefix = `arn:aws:kms:${region}:${labAccountId}:`;
  if (keyId.startsWith("arn:")) return `Key '${keyId}' does not exist`;
  if (keyId.startsWith("alias/")) return `Alias ${prefix}${keyId} is not found.`;
  return /^[0-9a-f-]{36}$/.test(keyId)
    ? `Key '${prefix}key/${keyId}' does not exist`
    : `Invalid keyId '${keyId}'`;
}

async function findKeyRefusal(
  policies: IamPolicyCache,
  region: string,
  keyId: string,
): Promise<KeyRefusal | undefined> {
  const keyRegion = keyId.startsWith("arn:") ? keyId.split(":")[3] : region;
  if (keyRegion !== region)
    return { code: "NotFoundException", message: `Invalid arn ${keyRegion}` };
  const key = await policies.getKeyMetadata(region, keyId);
  if (key === undefined)
    return { code: "NotFoundException", message: describeUnknownKey(region, keyId) };
  if (key.KeyState === "PendingDeletion")
    return { code: "KMSInvalidStateException", message: `${key.Arn} is pending deletion.` };
  if (key.KeyState === "Disabled")
    return { code: "DisabledException", message: `${key.Arn} is disabled.` };
  return undefined;
}

/** Throws the error of S3 or SSM if it cannot use the key. Without a key, nothing is checked. */
export async function checkKeyUsable(
  policies: IamPolicyCache,
  { service, region }: Pick<AwsApiCall, "service" | "region">,
  keyId: string | undefined,
): Promise<void> {
  if (keyId === undefined || keyId.startsWith("alias/aws/")) return;
  const refusal = await findKeyRefusal(policies, region, keyId);
  if (refusal === undefined) return;
  const { code, message } = refusal;
  throw service === "s3"
    ? new AwsApiError(`KMS.${code}`, message)
    : new AwsApiError("InvalidKeyId", appendKmsOrigin(message, code));
}

/** A key that awaits deletion accepts only the cancellation, and no other key accepts that. */
async function checkKeyStateChange(call: AwsApiCall, clients: MotoClients): Promise<void> {
  const { KeyMetadata } = await clients
    .kms(call.region)
    .describeKey({ KeyId: call.params.text("KeyId") });
  const isPending = KeyMetadata?.KeyState === "PendingDeletion";
  if (isPending === (call.operation === "CancelKeyDeletion")) return;
  throw new AwsApiError(
    "KMSInvalidStateException",
    `${KeyMetadata?.Arn} is ${isPending ? "" : "not "}pending deletion.`,
  );
}

export const keyStateApiRules: ApiRulesByOperation = {
  "kms:CancelKeyDeletion": validationRule(checkKeyStateChange),
  "kms:DisableKey": validationRule(checkKeyStateChange),
  "kms:EnableKey": validationRule(checkKeyStateChange),
  "kms:ScheduleKeyDeletion": validationRule(async (call, clients) => {
    const days = call.params.text("PendingWindowInDays");
    checkParamRange("PendingWindowInDays", days, 7, 30, "ValidationException");
    await checkKeyStateChange(call, clients);
  }),
};
