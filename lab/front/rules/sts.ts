/** Handles calls to STS. */

import { labAccountId } from "../../paths.ts";
import { formatCallerArn } from "../call.ts";
import type { AwsCredentialStore } from "../credentials.ts";
import { buildNotAuthorizedError } from "../iam/denialMessage.ts";
import { decodeAuthorizationMessage } from "../iam/authorizationMessage.ts";
import type { ApiRulesByOperation } from "../rule.ts";
import { buildQueryResponse } from "../xml.ts";

/**
 * Lets the administrator assume any role, to try a policy as a person would use it. The role's
 * trust policy is not evaluated.
 */
export function createAssumeRoleRules(credentials: AwsCredentialStore): ApiRulesByOperation {
  return {
    "sts:AssumeRole": {
      instead: (call) => {
        const { caller, params, region } = call;
        if (caller.kind !== "admin") {
          const resource = params.text("RoleArn") ?? "";
          throw buildNotAuthorizedError(
            call,
            { action: "sts:AssumeRole", resource, context: {} },
            "",
          );
        }
        const roleName = params.text("RoleArn")?.split("/").at(-1) ?? "";
        const instanceId = params.text("RoleSessionName") ?? "";
        const lifetimeMs = Number(params.text("DurationSeconds") ?? 3600) * 1000;
        const minted = credentials.mint(
          { kind: "role", roleName, instanceId, region },
          new Date(),
          lifetimeMs,
        );
        return buildQueryResponse("AssumeRole", {
          Credentials: {
            AccessKeyId: minted.accessKeyId,
            SecretAccessKey: minted.secretAccessKey,
            SessionToken: minted.sessionToken,
            Expiration: minted.expiration.toISOString(),
          },
        });
      },
    },
  };
}

/** The lab handles STS itself, because moto knows none of the lab's credentials. */
export const stsApiRules: ApiRulesByOperation = {
  "sts:GetCallerIdentity": {
    instead: ({ caller }) =>
      buildQueryResponse("GetCallerIdentity", {
        Arn: formatCallerArn(caller),
        UserId:
          caller.kind === "role"
            ? `AROALAB0000000000000:${caller.instanceId}`
            : "AIDALAB0000000000000",
        Account: labAccountId,
      }),
  },
  "sts:DecodeAuthorizationMessage": {
    instead: ({ params }) =>
      buildQueryResponse("DecodeAuthorizationMessage", {
        DecodedMessage: decodeAuthorizationMessage(params.text("EncodedMessage") ?? ""),
      }),
  },
};
