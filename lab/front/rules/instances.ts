/** AWS's rules for instances and launch templates. */

import { pendingVerificationMessage } from "../account.ts";
import { supportedLaunchTemplateFields } from "../autoscaling/launch.ts";
import type { AwsApiCall, HttpResponse } from "../call.ts";
import { AwsApiError } from "../errors.ts";
import { isSupportedInstanceType, getLabInstanceArchitecture } from "../instanceTypes.ts";
import { checkAmiLaunchable, checkInstanceProfile } from "../launchChecks.ts";
import type { ApiCallParams } from "../params.ts";
import type { MotoClients } from "../motoClients.ts";
import {
  rejectUnknownParams,
  validationRule,
  type ApiRuleContext,
  type ApiRulesByOperation,
} from "../rule.ts";
import { buildEc2Response } from "../xml.ts";
import { choosePrivateAddress } from "./addresses.ts";
import { checkInstanceTypeOffered, checkVcpuQuota } from "./capacity.ts";
import { checkSecurityGroupsInVpc } from "./securityGroups.ts";
import { checkTagParams, checkParamRange, checkParamPattern } from "./paramChecks.ts";
import { hungVolumeTagKey } from "./volumes.ts";
import { checkGp3Limits, checkVolumeKmsKey, checkVolumeType } from "./volumes.ts";

/** Largest user data before encoding, as on AWS. */
const maxUserDataBytes = 16 * 1024;

function checkUserData(encoded: string | undefined): void {
  if (encoded === undefined) return;
  const raw = Buffer.from(encoded, "base64");
  if (raw.toString("base64").replace(/=+$/, "") !== encoded.replace(/\s/g, "").replace(/=+$/, "")) {
    throw new AwsApiError("InvalidUserData.Malformed", "Invalid BASE64 encoding of user data.");
  }
  if (raw.length > maxUserDataBytes) {
    throw new AwsApiError(
      "InvalidParameterValue",
      `User data is limited to ${maxUserDataBytes} bytes; this is ${raw.length}.`,
    );
  }
}

function checkMetadataOptions(options: ApiCallParams): void {
  const known =
    "HttpEndpoint HttpTokens HttpPutResponseHopLimit InstanceMetadataTags HttpProtocolIpv6";
  rejectUnknownParams(options, known, "MetadataOptions");
  checkParamPattern(
    "HttpTokens",
    options.text("HttpTokens") ?? "",
    /^(required|optional)$/,
    "required or optional, set explicitly",
  );
  checkParamRange("HttpPutResponseHopLimit", options.text("HttpPutResponseHopLimit"), 1, 64);
}

async function checkBlockDeviceMappings(
  call: AwsApiCall,
  clients: MotoClients,
  mappings: readonly ApiCallParams[],
): Promise<void> {
  for (const mapping of mappings) {
    const disk = mapping.below("Ebs");
    checkParamPattern(
      "DeviceName",
      mapping.text("DeviceName"),
      /^\/dev\/xvda$/,
      "the image's root device is /dev/xvda, and data volumes are attached, not launched",
    );
    checkVolumeType(disk.text("VolumeType"));
    checkGp3Limits(disk, "VolumeSize");
    await checkVolumeKmsKey(
      call,
      clients,
      disk.text("KmsKeyId"),
      disk.text("Encrypted") === "true",
    );
  }
}

/** Validates the parameters that RunInstances and launch templates share. */
async function checkLaunchParams(
  call: AwsApiCall,
  clients: MotoClients,
  params: ApiCallParams,
): Promise<void> {
  const type = params.text("InstanceType");
  if (type === undefined || !isSupportedInstanceType(type)) {
    throw new AwsApiError(
      "InvalidParameterValue",
      `Invalid value '${type ?? "none"}' for InstanceType: the lab does not know it (lab/front/instanceTypes.ts).`,
    );
  }
  if (!params.has("ImageId"))
    throw new AwsApiError("MissingParameter", "The request must contain the parameter ImageId");
  checkUserData(params.text("UserData"));
  if (params.has("MetadataOptions")) checkMetadataOptions(params.below("MetadataOptions"));
  if (params.has("InstanceMarketOptions")) {
    const market = params.below("InstanceMarketOptions");
    // Auto Scaling retries by itself and never stops an instance, so it takes no SpotOptions.
    rejectUnknownParams(market, "MarketType", "InstanceMarketOptions");
    checkParamPattern("MarketType", market.text("MarketType") ?? "", /^spot$/, "spot");
  }
  const interfaces = params.items("NetworkInterface");
  const named = interfaces.some((one) => one.has("NetworkInterfaceId"));
  if (interfaces.length > 0 && (params.has("SecurityGroupId") || params.has("SecurityGroup"))) {
    throw new AwsApiError(
      "InvalidParameterCombination",
      "Network interfaces and an instance-level security groups may not be specified on the same request",
    );
  }
  if (named && interfaces.some((one) => one.has("SecurityGroupId") || one.has("Groups"))) {
    throw new AwsApiError(
      "InvalidParameterCombination",
      "A network interface's security groups sit on the interface and may not be given again where it is used",
    );
  }
  if (named && interfaces.some((one) => one.text("DeleteOnTermination") === "true")) {
    throw new AwsApiError(
      "InvalidParameterCombination",
      "An existing network interface cannot be deleted on termination by the launch that uses it",
    );
  }
  await checkBlockDeviceMappings(call, clients, params.items("BlockDeviceMapping"));
}

const supportedRunInstancesParams = `
  BlockDeviceMapping ClientToken CreditSpecification DisableApiStop DisableApiTermination EbsOptimized
  HibernationOptions IamInstanceProfile ImageId InstanceInitiatedShutdownBehavior
  InstanceMarketOptions InstanceType KeyName MaxCount MetadataOptions MinCount Monitoring
  NetworkInterface Placement SecurityGroupId SubnetId TagSpecification UserData`;

/** Refuses a launch whose network interfaces are missing or in use. Returns their zone. */
async function checkInterfacesUnattached(
  call: AwsApiCall,
  clients: MotoClients,
): Promise<string | undefined> {
  const wanted = call.params.text("Placement.AvailabilityZone");
  let zone = wanted === "" ? undefined : wanted;
  for (const one of call.params.items("NetworkInterface")) {
    const id = one.text("NetworkInterfaceId");
    if (id === undefined) continue;
    if (one.has("SubnetId")) {
      throw new AwsApiError(
        "InvalidParameterCombination",
        `A network interface (${id}) and a subnet may not be specified on the same interface`,
      );
    }
    const { NetworkInterfaces = [] } = await clients
      .ec2(call.region)
      .describeNetworkInterfaces({ NetworkInterfaceIds: [id] });
    const found = NetworkInterfaces[0];
    if (found?.Attachment !== undefined || found?.Status === "in-use") {
      throw new AwsApiError("InvalidNetworkInterface.InUse", `Interface: [${id}] in use.`);
    }
    const own = found?.AvailabilityZone;
    if (zone !== undefined && zone !== own) {
      throw new AwsApiError(
        "InvalidParameterValue",
        `The interface ${id} is in ${own ?? ""}, not in ${zone}.`,
      );
    }
    zone = own;
  }
  return zone;
}

async function checkRunInstances(
  call: AwsApiCall,
  context: ApiRuleContext,
): Promise<ApiCallParams> {
  const { params, region } = call;
  const { clients } = context;
  rejectUnknownParams(params, supportedRunInstancesParams, "RunInstances");
  if (context.account.pendingVerification) {
    throw new AwsApiError("PendingVerification", pendingVerificationMessage);
  }
  if (params.text("MinCount") !== "1" || params.text("MaxCount") !== "1") {
    throw new AwsApiError(
      "InvalidParameterValue",
      "The lab launches one machine per call (MinCount = MaxCount = 1).",
    );
  }
  const hibernates = params.text("HibernationOptions.Configured") ?? "false";
  checkParamPattern(
    "HibernationOptions",
    hibernates,
    /^false$/,
    "the lab's machines do not hibernate",
  );
  await checkLaunchParams(call, clients, params);
  const type = params.text("InstanceType") ?? "";
  await checkAmiLaunchable(clients, region, params.text("ImageId") ?? "", type);
  if (getLabInstanceArchitecture(type) !== "x86_64") {
    throw new AwsApiError(
      "Unsupported",
      `The lab's machines share the processor of its host, so it has none of type ${type}; on AWS this one would start now.`,
    );
  }
  const [first] = params.items("NetworkInterface");
  if (first !== undefined && params.has("SubnetId")) {
    throw new AwsApiError(
      "InvalidParameterCombination",
      "Network interfaces and an instance-level subnet ID may not be specified on the same request",
    );
  }
  const zone = await checkInterfacesUnattached(call, clients);
  await checkInstanceProfile(context, {
    Name: params.text("IamInstanceProfile.Name"),
    Arn: params.text("IamInstanceProfile.Arn"),
  });
  const subnetId = (first ?? params).text("SubnetId");
  if (subnetId === undefined) {
    if (first === undefined) {
      throw new AwsApiError(
        "VPCIdNotSpecified",
        "No default VPC for this user. Specify a SubnetId or a network interface.",
      );
    }
    await checkInstanceTypeOffered(call, context, type, zone ?? "");
    await checkVcpuQuota(call, context, type);
    // Pass the interface's zone explicitly, or moto launches in the region's first zone.
    return params.with({ "Placement.AvailabilityZone": zone ?? "" });
  }
  const { Subnets = [] } = await clients.ec2(region).describeSubnets({ SubnetIds: [subnetId] });
  const [subnet] = Subnets;
  const groups = (first ?? params).list("SecurityGroupId");
  const foreign = new AwsApiError(
    "InvalidParameter",
    `Security group ${groups.join(", ")} and subnet ${subnetId} belong to different networks.`,
  );
  await checkSecurityGroupsInVpc(clients, region, subnet?.VpcId ?? "", groups, foreign);
  await checkInstanceTypeOffered(call, context, type, subnet?.AvailabilityZone ?? "");
  await checkVcpuQuota(call, context, type);
  const address = `${first === undefined ? "" : "NetworkInterface.1."}PrivateIpAddress`;
  return params.with({
    [address]: await choosePrivateAddress(clients, region, subnetId, params.text(address)),
  });
}

async function checkLaunchTemplateData(call: AwsApiCall, clients: MotoClients): Promise<void> {
  const data = call.params.below("LaunchTemplateData");
  // List parameters are plural in the API model, but singular in the query string.
  const singular = supportedLaunchTemplateFields.map((field) =>
    field.replace(/(Mapping|Interface|Id|Specification)s$/, "$1"),
  );
  rejectUnknownParams(data, singular.join(" "), "a launch template");
  for (const specification of data.items("TagSpecification")) {
    checkTagParams(specification.items("Tag"), call.caller);
  }
  await checkLaunchParams(call, clients, data);
}

export const instanceApiRules: ApiRulesByOperation = {
  "ec2:RunInstances": { before: checkRunInstances },
  "ec2:CreateLaunchTemplate": validationRule(async (call, clients) => {
    checkParamPattern(
      "LaunchTemplateName",
      call.params.text("LaunchTemplateName"),
      /^[a-zA-Z0-9().\-/_]{3,128}$/,
      "3 to 128 letters, digits and ().-/_",
      "InvalidLaunchTemplateName.MalformedException",
    );
    await checkLaunchTemplateData(call, clients);
  }),
  "ec2:CreateLaunchTemplateVersion": validationRule(async (call, clients) => {
    if (call.params.has("SourceVersion")) {
      throw new AwsApiError(
        "LabUnknownParameter",
        "The lab does not know SourceVersion: each version must give all its settings.",
      );
    }
    await checkLaunchTemplateData(call, clients);
  }),
  "ec2:ImportKeyPair": validationRule((call) => {
    checkParamPattern(
      "KeyName",
      call.params.text("KeyName"),
      /^[\x20-\x7e]{1,255}$/,
      "1 to 255 ASCII characters",
    );
    const material = Buffer.from(call.params.text("PublicKeyMaterial") ?? "", "base64").toString();
    checkParamPattern(
      "PublicKeyMaterial",
      material.split(" ")[0],
      /^(ssh-rsa|ssh-ed25519)$/,
      "EC2 takes RSA and ED25519 keys",
      "InvalidKey.Format",
    );
  }),
  "ec2:DescribeInstanceStatus": { instead: describeInstanceStatus },
  "ec2:TerminateInstances": { before: checkInstancesExist },
  "ec2:StopInstances": { before: checkInstancesExist },
  "ec2:StartInstances": validationRule(async (call, _clients, context) => {
    for (const { InstanceType = "" } of await describeRequestedInstances(call, context)) {
      await checkVcpuQuota(call, context, InstanceType);
    }
  }),
};

async function describeRequestedInstances(call: AwsApiCall, { clients }: ApiRuleContext) {
  const { Reservations = [] } = await clients
    .ec2(call.region)
    .describeInstances({ InstanceIds: call.params.list("InstanceId") });
  return Reservations.flatMap(({ Instances = [] }) => Instances);
}

/** Lists running instances only, as EC2 does by default. A volume that hangs fails the EBS check. */
async function describeInstanceStatus(
  call: AwsApiCall,
  context: ApiRuleContext,
): Promise<HttpResponse> {
  rejectUnknownParams(call.params, "InstanceId", "DescribeInstanceStatus");
  const { Volumes = [] } = await context.clients.ec2(call.region).describeVolumes({});
  const hasHungVolume = (id = ""): boolean =>
    Volumes.some(
      ({ Attachments = [], Tags = [] }) =>
        Attachments.some(({ InstanceId }) => InstanceId === id) &&
        Tags.some(
          ({ Key, Value = "" }) => Key === hungVolumeTagKey && [id, "everywhere"].includes(Value),
        ),
    );
  const instanceStatusSet = (await describeRequestedInstances(call, context))
    .filter(({ State }) => State?.Name === "running")
    .map(({ InstanceId, Placement }) => ({
      instanceId: InstanceId,
      availabilityZone: Placement?.AvailabilityZone,
      instanceState: { code: 16, name: "running" },
      systemStatus: { status: "ok" },
      instanceStatus: { status: "ok" },
      attachedEbsStatus: { status: hasHungVolume(InstanceId) ? "impaired" : "ok" },
    }));
  return buildEc2Response("DescribeInstanceStatus", { instanceStatusSet });
}

async function checkInstancesExist(call: AwsApiCall, context: ApiRuleContext): Promise<undefined> {
  await describeRequestedInstances(call, context);
}
