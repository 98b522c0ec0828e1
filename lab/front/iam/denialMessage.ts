/** Phrases a denial as each AWS service does. */

import { formatCallerArn, type AwsApiCall } from "../call.ts";
import { AwsApiError, appendKmsOrigin } from "../errors.ts";
import { encodeAuthorizationMessage } from "./authorizationMessage.ts";
import type { IamAccessRequest, ParsedPolicyStatement } from "./evaluate.ts";

/** IAM names an existing role, instance profile or policy in words, except for `iam:PassRole`. */
function formatIamResource({ operation }: AwsApiCall, need: IamAccessRequest): string {
  const [, type, name] =
    /:(role|instance-profile|policy)\/(?:.*\/)?(.+)$/.exec(need.resource) ?? [];
  if (type === undefined || operation.startsWith("Create") || need.action === "iam:PassRole")
    return need.resource;
  return type === "policy" ? `policy ${need.resource}` : `${type.replace("-", " ")} ${name}`;
}

function formatResourceClause(call: AwsApiCall, need: IamAccessRequest): string {
  const { action, resource } = need;
  if (resource === "*" && action !== "kms:CreateKey") return "";
  if (action.startsWith("s3:")) return ` on resource: "${resource}"`;
  return ` on resource: ${call.service === "iam" ? formatIamResource(call, need) : resource}`;
}

/** Builds a service's error; `why` is AWS's reason, and `by` the statement that denies, if any. */
export function buildNotAuthorizedError(
  call: AwsApiCall,
  need: IamAccessRequest,
  why: string,
  by?: ParsedPolicyStatement,
): AwsApiError {
  const caller = formatCallerArn(call.caller);
  const sentence =
    `User: ${caller} is not authorized to perform: ${need.action}${formatResourceClause(call, need)} ${why}`.trimEnd();
  switch (call.service) {
    case "ec2": {
      const encoded = call.operation.startsWith("Describe")
        ? ""
        : `. Encoded authorization failure message: ${encodeAuthorizationMessage(caller, need, by)}`;
      const message = `You are not authorized to perform this operation. ${sentence}${encoded}`;
      return new AwsApiError("UnauthorizedOperation", message, 403);
    }
    case "sns":
      return new AwsApiError("AuthorizationError", sentence.replaceAll(" sns:", " SNS:"), 403);
    case "ssm":
    case "kms":
    case "servicequotas": {
      const code = "AccessDeniedException";
      const isPassedOn = call.service === "ssm" && need.action.startsWith("kms:");
      return new AwsApiError(code, isPassedOn ? appendKmsOrigin(sentence, code) : sentence);
    }
    case "autoscaling":
    case "elasticloadbalancing":
    case "iam":
    case "monitoring":
    case "route53":
    case "s3":
    case "sts":
      return new AwsApiError("AccessDenied", sentence, 403);
  }
}
