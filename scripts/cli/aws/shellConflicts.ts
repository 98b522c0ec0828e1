/**
 * Refuses to guess where the AWS CLI and the SDK read a shell differently. This matters only if
 * neither a stack nor an option names the account or the region.
 */

import { GetCallerIdentityCommand, STSClient, type STSClientConfig } from "@aws-sdk/client-sts";
import { getProfileName, parseKnownFiles } from "@smithy/core/config";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { CommandRefusedError, UsageError } from "../terminal/errors.ts";
import { getShellClientConfig } from "./shellConfig.ts";

/** Finds credentials that the AWS CLI may use, and the SDK ignores. */
function findIgnoredCredentials(
  env: NodeJS.ProcessEnv,
): { readonly name: string; readonly config: STSClientConfig } | undefined {
  const { AWS_PROFILE, AWS_DEFAULT_PROFILE: profile, AWS_SESSION_TOKEN: sessionToken } = env;
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (accessKeyId && secretAccessKey) {
    const credentials = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    return AWS_PROFILE ? { name: "AWS_ACCESS_KEY_ID", config: { credentials } } : undefined;
  }
  if (!profile || profile === (AWS_PROFILE || "default")) return undefined;
  return { name: `AWS_DEFAULT_PROFILE=${profile}`, config: { profile } };
}

/** Throws unless all the credentials that the shell names are for the account that is signed in. */
export async function assertOneShellAccount(account: string, region: string): Promise<void> {
  const ignored = findIgnoredCredentials(process.env);
  if (ignored === undefined) return;
  const other = await new STSClient({ ...getShellClientConfig(), ...ignored.config, region })
    .send(new GetCallerIdentityCommand({}), { abortSignal: AbortSignal.timeout(30_000) })
    .then(
      ({ Account = "" }) => (Account === account ? undefined : `account ${Account}`),
      (error: unknown) => `an unknown account (${errorMessage(error)})`,
    );
  if (other === undefined) return;
  const { AWS_PROFILE } = process.env;
  const used = AWS_PROFILE ? `AWS_PROFILE=${AWS_PROFILE}` : "the default profile";
  throw new CommandRefusedError(
    `${used} is for account ${account}, but ${ignored.name} is for ${other}. Nothing was changed: set only AWS_PROFILE, or only the keys`,
  );
}

/** Returns the region that the shell's variables name; undefined leaves it to the profile. */
export async function readShellRegion(remedy = "set AWS_REGION"): Promise<string | undefined> {
  const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
  if (AWS_REGION || !AWS_DEFAULT_REGION) return AWS_REGION || undefined;
  const profile = getProfileName({});
  const { region = AWS_DEFAULT_REGION } = (await parseKnownFiles({}))[profile] ?? {};
  if (region === AWS_DEFAULT_REGION) return region;
  throw new UsageError(
    `AWS_DEFAULT_REGION is ${AWS_DEFAULT_REGION}, but the region of the profile ${profile} is ${region}: ${remedy}`,
  );
}
