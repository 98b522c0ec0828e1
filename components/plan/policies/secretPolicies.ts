/** The policy statements that confine a machine to its own private keys in the parameter store. */

import type { PolicyScope, PolicyStatement } from "./policyDocument.ts";

const parameterArn = "kms:EncryptionContext:PARAMETER_ARN";

const formatParameterArn = (scope: PolicyScope, name: string): string =>
  `arn:${scope.partition}:ssm:${scope.region}:${scope.accountId}:parameter/${name}`;

/**
 * Confines a permission to decrypt to the owner's own parameters, because clients' connections have
 * the same KMS key and any name. Calls from other services than SSM have no such context.
 */
export function buildOwnSecretsCondition(
  scope: PolicyScope,
  owner: string,
): PolicyStatement["Condition"] {
  const own = formatParameterArn(scope, `${scope.cluster}/${owner}/*`);
  return { StringLikeIfExists: { [parameterArn]: own } };
}

/** `owner` is a member's name, or "bastion". */
export function buildMachineSecretStatements(scope: PolicyScope, owner: string): PolicyStatement[] {
  const own = formatParameterArn(scope, `${scope.cluster}/${owner}/*`);
  const keys = ["*/m?/*-key*", "*/bastion/ssh-host-key"];
  return [
    { Sid: "ReadOwnSecrets", Effect: "Allow", Action: "ssm:GetParameter", Resource: own },
    {
      // An attached policy may allow reading and decrypting every parameter. Denying the
      // decryption covers all of SSM's read calls, even a recursive one on a parent path. The
      // patterns include other clusters, which may share the KMS key.
      Sid: "NeverDecryptOtherMachinesKeys",
      Effect: "Deny",
      Action: "kms:Decrypt",
      Resource: "*",
      Condition: {
        StringLike: { [parameterArn]: keys.map((name) => formatParameterArn(scope, name)) },
        StringNotLike: { [parameterArn]: own },
      },
    },
  ];
}
