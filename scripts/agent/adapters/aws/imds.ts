/** The instance metadata service, version 2 only. */

import { readFile } from "node:fs/promises";
import type { RequestOptions } from "node:http";
import { text as readText } from "node:stream/consumers";

import { z } from "zod";

import type { InstanceNotices } from "../../cluster/notices.ts";
import { sendHttpRequest } from "../os/http.ts";
import { describeError } from "../os/log.ts";
import { paths } from "../os/paths.ts";

const imdsEndpoint =
  process.env["AWS_EC2_METADATA_SERVICE_ENDPOINT"]?.replace(/\/$/, "") ?? "http://169.254.169.254";

const imdsCredentialsSchema = z.object({
  AccessKeyId: z.string().min(1),
  SecretAccessKey: z.string().min(1),
  Token: z.string().min(1),
  Expiration: z.iso.datetime({ offset: true }),
});

const instanceIdSchema = z.string().regex(/^i-[0-9a-f]{8,17}$/);

/** The role's temporary credentials, as the AWS SDK wants them. */
export interface MachineCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
  readonly expiration: Date;
}

/** The instance metadata service answered 404. */
class MetadataNotFound extends Error {}

async function requestImds(path: string, init: RequestOptions): Promise<string> {
  const response = await sendHttpRequest(`${imdsEndpoint}/latest/${path}`, {
    ...init,
    signal: AbortSignal.timeout(5000),
  }).catch((cause: unknown) => {
    throw new Error(`the metadata service does not answer: ${describeError(cause)}`, { cause });
  });
  const { statusCode = 0 } = response;
  const body = await readText(response);
  if (statusCode !== 200) {
    const message = `the metadata service answered ${statusCode} to ${path}`;
    throw statusCode === 404 ? new MetadataNotFound(message) : new Error(message);
  }
  return body;
}

async function readInstanceMetadata(path: string): Promise<string> {
  const token = await requestImds("api/token", {
    method: "PUT",
    headers: { "X-aws-ec2-metadata-token-ttl-seconds": "300" },
  });
  return requestImds(`meta-data/${path}`, { headers: { "X-aws-ec2-metadata-token": token } });
}

/** Reads a JSON document from the instance metadata; undefined if it does not exist. */
async function readOptionalMetadata(path: string): Promise<unknown> {
  try {
    return JSON.parse(await readInstanceMetadata(path));
  } catch (error) {
    if (error instanceof MetadataNotFound) {
      return undefined;
    }
    throw error;
  }
}

const timestampSchema = z.string().transform((text, context) => {
  const at = Date.parse(text);
  if (Number.isNaN(at)) {
    context.addIssue({ code: "custom", message: "is not a time" });
  }
  return at;
});
const spotInterruptionSchema = z.object({ time: timestampSchema }).optional();
const maintenanceEventsSchema = z
  .array(z.object({ Code: z.string(), NotBefore: timestampSchema, State: z.string() }))
  .optional();

export async function isSpotInstance(): Promise<boolean> {
  return (await readInstanceMetadata("instance-life-cycle")).trim() === "spot";
}

/** Reads this machine's spot interruption, rebalance recommendation and scheduled maintenance. */
export async function readInstanceNotices(spot: boolean): Promise<InstanceNotices> {
  const [interruption, risk, events] = await Promise.all([
    spot
      ? readOptionalMetadata("spot/instance-action").then((each) =>
          spotInterruptionSchema.parse(each),
        )
      : undefined,
    spot ? readOptionalMetadata("events/recommendations/rebalance") : undefined,
    readOptionalMetadata("events/maintenance/scheduled").then((each) =>
      maintenanceEventsSchema.parse(each),
    ),
  ]);
  const [event] = (events ?? [])
    .filter(({ State }) => State === "active")
    .sort((one, other) => one.NotBefore - other.NotBefore);
  return {
    ...(interruption && { interruptedAt: interruption.time }),
    ...(event && { event: { code: event.Code, notBefore: event.NotBefore } }),
    atRisk: risk !== undefined,
  };
}

export async function readAmiAndInstanceType(): Promise<{
  readonly imageId: string;
  readonly instanceType: string;
}> {
  const [imageId, instanceType] = await Promise.all([
    readInstanceMetadata("ami-id"),
    readInstanceMetadata("instance-type"),
  ]);
  return { imageId: imageId.trim(), instanceType: instanceType.trim() };
}

/**
 * Nitro machines show their id in the hardware's asset tag, which needs no service. No file on a
 * disk would do, because it would travel with a copy of that disk.
 */
export async function readInstanceId(): Promise<string> {
  const tag = await readFile(paths.assetTag, "utf8").catch(() => "");
  if (instanceIdSchema.safeParse(tag.trim()).success) return tag.trim();
  return instanceIdSchema.parse((await readInstanceMetadata("instance-id")).trim());
}

export async function fetchInstanceCredentials(): Promise<MachineCredentials> {
  const role =
    (await readInstanceMetadata("iam/security-credentials/")).trim().split("\n")[0] ?? "";
  const text = await readInstanceMetadata(`iam/security-credentials/${role}`);
  const parsed = imdsCredentialsSchema.safeParse(JSON.parse(text));
  if (!parsed.success) {
    // Zod's own message could quote the credentials.
    throw new Error("the metadata service's credentials cannot be read");
  }
  return {
    accessKeyId: parsed.data.AccessKeyId,
    secretAccessKey: parsed.data.SecretAccessKey,
    sessionToken: parsed.data.Token,
    expiration: new Date(parsed.data.Expiration),
  };
}
