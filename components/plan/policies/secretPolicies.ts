/** The policy statements that confine a machine to its own private keys in the parameter store. */

import type { PolicyScope, PolicyStatement } from "./policyDocument.ts";

/** `owner` is a member's name, or "bastion". */
export function buildMachineSecretStatements(scope: PolicyScope, owner: string): PolicyStatement[] {
  const parameters = `arn:${scope.partition}:ssm:${scope.region}:${scope.accountId}:parameter`;
  const own = `${parameters}/${scope.cluster}/${owner}/*`;
  const parameterArn = "kms:EncryptionContext:PARAMETER_ARN";
  return [
    { Sid: "ReadOwnSecrets", Effect: "Allow", Action: "ssm:GetParameter", Resource: own },
    {
      // An attached policy such as AmazonSSMManagedInstanceCore allows reading every parameter.
      // Denying the decryption covers all of SSM's read calls, even a recursive one on a parent
      // path. The patterns include other clusters, which may share the KMS key.
      Sid: "NeverDecryptOtherMachinesKeys",
      Effect: "Deny",
      Action: "kms:Decrypt",
      Resource: "*",
      Condition: {
        StringLike: {
          [parameterArn]: [`${parameters}/*/m?/*-key*`, `${parameters}/*/bastion/ssh-host-key`],
        },
        StringNotLike: { [parameterArn]: own },
      },
    },
  ];
}
