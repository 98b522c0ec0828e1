/** AWS's rules for SSM parameters, S3 buckets, and Route 53 zones and records. */

import { type VPCRegion } from "@aws-sdk/client-route-53";
import { z } from "zod";
import type { AwsApiCall } from "../call.ts";
import { AwsApiError } from "../errors.ts";
import type { MotoClients } from "../motoClients.ts";
import {
  validationRule,
  type ApiOperationRule,
  type ApiRuleContext,
  type ApiRulesByOperation,
} from "../rule.ts";
import { checkKeyUsable } from "./keyStates.ts";
import { checkParamPattern } from "./paramChecks.ts";

/** Largest value of an SSM parameter in the standard tier. */
const maxSsmParameterBytes = 4096;

const parameterSchema = z.object({ Name: z.string(), Type: z.string() });
const parametersAnswerSchema = z.object({
  Parameter: parameterSchema.optional(),
  Parameters: z.array(parameterSchema).optional(),
});

async function checkPutParameter(call: AwsApiCall, { policies }: ApiRuleContext): Promise<void> {
  const { params } = call;
  const name = params.text("Name") ?? "";
  const errorCode = "ValidationException";
  checkParamPattern(
    "Name",
    name,
    /^[a-zA-Z0-9_.\-/]{1,1011}$/,
    "letters, digits and _.-/",
    errorCode,
  );
  checkParamPattern(
    "Name",
    name,
    /^(?!\/?(?:aws|ssm))/i,
    "it may not begin with aws or ssm",
    errorCode,
  );
  if (name.includes("/") && !name.startsWith("/")) {
    throw new AwsApiError(
      errorCode,
      `Parameter name must be a fully qualified name: "${name}" has to begin with a slash.`,
    );
  }
  if (name.split("/").length - 1 > 15) {
    throw new AwsApiError(
      "HierarchyLevelLimitExceededException",
      `Parameter ${name} has more than 15 levels.`,
    );
  }
  checkParamPattern(
    "Tier",
    params.text("Tier") ?? "Standard",
    /^Standard$/,
    "the lab has the standard tier",
    errorCode,
  );
  const bytes = Buffer.byteLength(params.text("Value") ?? "");
  if (bytes > maxSsmParameterBytes) {
    throw new AwsApiError(
      errorCode,
      `Standard tier parameters support a maximum parameter value of ${maxSsmParameterBytes} characters; this has ${bytes}.`,
    );
  }
  if (bytes === 0)
    throw new AwsApiError(errorCode, "Parameter values have at least one character.");
  if (params.text("Overwrite") === "true" && params.has("Tags")) {
    throw new AwsApiError(errorCode, "Invalid request: tags and overwrite can't be used together.");
  }
  const key = params.text("KeyId");
  if (key === undefined) return;
  if (params.text("Type") !== "SecureString")
    throw new AwsApiError(errorCode, "KeyId is required for SecureString type parameters only.");
  await checkKeyUsable(policies, call, key);
}

/** SSM needs a parameter's KMS key to decrypt it. */
const parameterReadRule: ApiOperationRule = {
  after: async (response, call, { clients, policies }) => {
    if (call.params.text("WithDecryption") !== "true") return response;
    const { Parameter, Parameters = Parameter === undefined ? [] : [Parameter] } =
      parametersAnswerSchema.parse(JSON.parse(response.body.toString()));
    const secure = Parameters.filter(({ Type }) => Type === "SecureString");
    if (secure.length === 0) return response;
    const described = await clients.ssm(call.region).describeParameters({
      ParameterFilters: [{ Key: "Name", Values: secure.map(({ Name }) => Name) }],
    });
    for (const { KeyId } of described.Parameters ?? []) await checkKeyUsable(policies, call, KeyId);
    return response;
  },
};

function checkCreateBucket({ params, request, region }: AwsApiCall): void {
  const name = params.text("Bucket") ?? "";
  const ok =
    /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(name) &&
    !/\.\.|^(\d+\.){3}\d+$|^xn--|^sthree-|^amzn-s3-demo-|-s3alias$|--ol-s3$|\.mrap$|--x-s3$/.test(
      name,
    );
  if (!ok)
    throw new AwsApiError(
      "InvalidBucketName",
      `The specified bucket is not valid: "${name}" (3 to 63 lower-case letters, digits, dots and hyphens, no reserved prefix or suffix).`,
    );
  const place = /<LocationConstraint>([^<]*)</.exec(request.body.toString())?.[1] ?? "us-east-1";
  if (place !== region) {
    throw new AwsApiError(
      "IllegalLocationConstraintException",
      `The ${place} location constraint is incompatible for the region specific endpoint this request was sent to.`,
    );
  }
}

async function checkCreateHostedZone(call: AwsApiCall, clients: MotoClients): Promise<void> {
  const { params } = call;
  const root = "CreateHostedZoneRequest";
  checkParamPattern(
    "Name",
    params.text(`${root}.Name`),
    /^([a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?\.)*[a-z0-9-]+\.?$/i,
    "a domain name",
    "InvalidDomainName",
  );
  const vpcId = params.text(`${root}.VPC.VPCId`);
  if (vpcId === undefined)
    throw new AwsApiError(
      "LabUnknownParameter",
      "The lab has private hosted zones only: a VPC is required.",
    );
  const region = params.text(`${root}.VPC.VPCRegion`) ?? "";
  try {
    await clients.ec2(region).describeVpcs({ VpcIds: [vpcId] });
  } catch {
    throw new AwsApiError(
      "InvalidVPCId",
      `The VPC: ${vpcId} you provided is not authorized to make the association, or does not exist in ${region}.`,
    );
  }
  await checkHostedZoneNameUnused(clients, params.text(`${root}.Name`) ?? "", vpcId, region);
}

/** A VPC cannot be associated with two hosted zones of the same name. */
async function checkHostedZoneNameUnused(
  clients: MotoClients,
  name: string,
  vpcId: string,
  region: string,
): Promise<void> {
  const { HostedZoneSummaries = [] } = await clients
    .route53()
    .listHostedZonesByVPC({ VPCId: vpcId, VPCRegion: region as VPCRegion });
  const plain = (text = ""): string => text.replace(/\.$/, "").toLowerCase();
  const other = HostedZoneSummaries.find(({ Name }) => plain(Name) === plain(name));
  if (other === undefined) return;
  throw new AwsApiError(
    "ConflictingDomainExists",
    `The VPC ${vpcId} in region ${region} has already been associated with the hosted zone ${other.HostedZoneId ?? ""} with the same domain name.`,
  );
}

async function checkZoneVpcAssociation(
  { params }: AwsApiCall,
  clients: MotoClients,
): Promise<void> {
  const root = "AssociateVPCWithHostedZoneRequest.VPC";
  const { HostedZone } = await clients.route53().getHostedZone({ Id: params.text("Id") ?? "" });
  await checkHostedZoneNameUnused(
    clients,
    HostedZone?.Name ?? "",
    params.text(`${root}.VPCId`) ?? "",
    params.text(`${root}.VPCRegion`) ?? "",
  );
}

async function checkDnsRecordChanges(call: AwsApiCall, clients: MotoClients): Promise<void> {
  const { params } = call;
  const id = params.text("Id") ?? "";
  const { HostedZone } = await clients.route53().getHostedZone({ Id: id });
  const zone = (HostedZone?.Name ?? "").replace(/\.$/, "");
  for (const [path, value] of params.entries()) {
    if (/ResourceRecordSet\.Type$/.test(path)) {
      checkParamPattern(
        "Type",
        value,
        /^(A|CNAME|SRV)$/,
        "the lab's resolver answers A, CNAME and SRV",
        "InvalidInput",
      );
    }
    if (!/ResourceRecordSet\.Name$/.test(path)) continue;
    const name = value.replace(/\.$/, "").toLowerCase();
    if (name !== zone && !name.endsWith(`.${zone}`)) {
      throw new AwsApiError(
        "InvalidChangeBatch",
        `[RRSet with DNS name ${name}. is not permitted in zone ${zone}.]`,
      );
    }
  }
}

export const ssmS3Route53ApiRules: ApiRulesByOperation = {
  "ssm:PutParameter": validationRule((call, _clients, context) => checkPutParameter(call, context)),
  "ssm:GetParameter": parameterReadRule,
  "ssm:GetParameters": parameterReadRule,
  "ssm:GetParametersByPath": parameterReadRule,
  "s3:CreateBucket": validationRule(checkCreateBucket),
  "route53:CreateHostedZone": validationRule(checkCreateHostedZone),
  "route53:AssociateVPCWithHostedZone": validationRule(checkZoneVpcAssociation),
  "route53:ChangeResourceRecordSets": validationRule(checkDnsRecordChanges),
};
