/**
 * Configures AWS clients with the cluster's region, and checks that the account is the right one.
 */

import { AssumeRoleCommand, GetCallerIdentityCommand, STSClient } from "@aws-sdk/client-sts";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  getTargetCluster,
  describeTargetCluster,
  type AssumeRoleConfig,
  type TargetCluster,
} from "../stack/target.ts";
import { CommandRefusedError } from "../terminal/errors.ts";
import { quoteShellWords } from "../terminal/shellWords.ts";
import { printProgress } from "../terminal/output.ts";
import { getProxyAgents, type ProxyAgents } from "./proxyAgent.ts";
import { hasProxyVariables } from "./proxyVariables.ts";
import { getShellClientConfig, willPromptForMfa } from "./shellConfig.ts";

type AwsCredentialProvider = STSClient["config"]["credentials"];

/** The AWS identity that the command runs as. */
export interface AwsCallerIdentity {
  readonly account: string;
  readonly arn: string;
  readonly credentials: AwsCredentialProvider;
}

export interface AwsClientConfig {
  readonly region?: string;
  readonly profile?: string;
  readonly maxAttempts: number;
  readonly requestHandler: ProxyAgents & { connectionTimeout?: number; socketTimeout?: number };
  readonly expectContinueHeader?: false;
  readonly credentials: AwsCredentialProvider;
}

/** `quick` is for optional AWS calls: they give up within seconds instead of retrying. */
export type AwsRetryMode = "patient" | "quick";

/** AWS throttles for seconds at a time. The SDK's default of 3 attempts lasts 1 s; 8 last 30 s. */
const getMaxAttempts = (retryMode: AwsRetryMode): number =>
  retryMode === "quick" ? 2 : Number(process.env["AWS_MAX_ATTEMPTS"]) || 8;

/** Uses the stack's AWS profile, unless the environment sets a profile or an access key. */
function chooseAwsProfile(): { readonly profile?: string } {
  const { profile } = getTargetCluster();
  const { AWS_PROFILE = "", AWS_ACCESS_KEY_ID = "" } = process.env;
  return profile === undefined || AWS_PROFILE + AWS_ACCESS_KEY_ID !== "" ? {} : { profile };
}

const chooseAwsRegion = ({ region }: TargetCluster): { readonly region?: string } =>
  region === undefined ? {} : { region };

/**
 * The configuration for every AWS client of the commands: `new EC2(getAwsClientConfig())`. Such a
 * client cannot sign a request until STS has confirmed the account.
 */
export function getAwsClientConfig(
  retryMode: AwsRetryMode = "patient",
  target?: TargetCluster,
): AwsClientConfig {
  return {
    ...chooseAwsRegion(target ?? getTargetCluster()),
    ...chooseAwsProfile(),
    maxAttempts: getMaxAttempts(retryMode),
    requestHandler: getProxyAgents(),
    // With `Expect: 100-continue`, http-proxy-agent would send an upload's headers twice.
    ...(hasProxyVariables(process.env) && { expectContinueHeader: false }),
    credentials: async () => (await identifyCaller(retryMode, target)).credentials(),
  };
}

/**
 * The configuration for a client whose requests and answers are small. Without these timeouts, one
 * call over a dead link hangs for minutes. A transfer over a slow link could not keep to them.
 */
export function getAwsApiConfig(
  retryMode: AwsRetryMode = "patient",
  maxMs?: number,
): AwsClientConfig {
  const config = getAwsClientConfig(retryMode);
  const timeouts = { connectionTimeout: maxMs ?? 10_000, socketTimeout: maxMs ?? 15_000 };
  return { ...config, requestHandler: { ...config.requestHandler, ...timeouts } };
}

/** A command of the AWS CLI for the target's region and profile, to be pasted into a shell. */
export function formatAwsCommand(...words: readonly string[]): string {
  const options = Object.entries({ ...chooseAwsRegion(getTargetCluster()), ...chooseAwsProfile() });
  return quoteShellWords([
    "aws",
    ...words,
    ...options.flatMap(([name, value]) => [`--${name}`, value]),
  ]);
}

const callerIdentityCache = new WeakMap<TargetCluster, Promise<AwsCallerIdentity>>();

/**
 * Signs in to the target's account. Throws a `CommandRefusedError` if the credentials are for
 * another one.
 */
export async function identifyCaller(
  retryMode: AwsRetryMode = "patient",
  target = getTargetCluster(),
): Promise<AwsCallerIdentity> {
  // Concurrent calls share one sign-in, because a `credential_process` may prompt.
  const caller = callerIdentityCache.get(target) ?? signInToAws(target, retryMode);
  callerIdentityCache.set(target, caller);
  caller.catch(() => callerIdentityCache.delete(target));
  return caller;
}

/** Gets an MFA prompt over with, before a command draws a screen or starts calls with timeouts. */
export async function signInEarlyForMfa(): Promise<void> {
  if (!(await willPromptForMfa(chooseAwsProfile()))) return;
  await identifyCaller("quick").catch((error: unknown) => {
    printProgress(errorMessage(error));
  });
}

/** Tries to assume the stack's roles as Pulumi would, then falls back to the base credentials. */
async function signInToAws(
  target: TargetCluster,
  retryMode: AwsRetryMode,
): Promise<AwsCallerIdentity> {
  const { roles = [], account } = target;
  const common = {
    ...getShellClientConfig({ mayPrompt: true }),
    ...chooseAwsRegion(target),
    maxAttempts: getMaxAttempts(retryMode),
  };
  const own = chooseAwsProfile();
  // The stack's profile may exist only on the machine that deploys.
  const sources = own.profile === undefined ? [own] : [own, {}];
  const candidates = sources.flatMap((source) => {
    const direct = new STSClient({ ...common, ...source });
    const assumed = roles.reduce(
      (from, role) => new STSClient({ ...common, ...source, credentials: assumeRole(from, role) }),
      direct,
    );
    return [...new Set([assumed, direct])];
  });
  const failures = new Set<string>();
  let other: string | undefined;
  for (const client of candidates) {
    try {
      // Resolve credentials before the timeout starts, because that may prompt the user.
      await client.config.credentials();
      const limit = { abortSignal: AbortSignal.timeout(retryMode === "quick" ? 5000 : 60_000) };
      const { Account = "", Arn = "" } = await client.send(new GetCallerIdentityCommand({}), limit);
      if (account === undefined || Account === account) {
        return { account: Account, arn: Arn, credentials: client.config.credentials };
      }
      other ??= `account ${Account} (${Arn})`;
    } catch (error) {
      failures.add(errorMessage(error));
    }
  }
  const hint = target.profile === undefined ? "" : ` (the stack's profile is ${target.profile})`;
  if (other === undefined)
    throw new Error(`cannot sign in to AWS${hint}: ${[...failures].join("; ")}`);
  const also = failures.size === 0 ? "" : `. Also tried: ${[...failures].join("; ")}`;
  throw new CommandRefusedError(
    `the AWS credentials are for ${other}, but the target is ${describeTargetCluster(target)}. Nothing was changed: use credentials for account ${account ?? ""}${hint}${also}`,
  );
}

function assumeRole(from: STSClient, role: AssumeRoleConfig): AwsCredentialProvider {
  const request = new AssumeRoleCommand({
    RoleArn: role.roleArn,
    RoleSessionName: role.sessionName ?? "etcd-cluster",
    ExternalId: role.externalId,
    SourceIdentity: role.sourceIdentity,
  });
  return async () => {
    await from.config.credentials();
    const { Credentials: got } = await from.send(request, {
      abortSignal: AbortSignal.timeout(30_000),
    });
    return {
      accessKeyId: got?.AccessKeyId ?? "",
      secretAccessKey: got?.SecretAccessKey ?? "",
      sessionToken: got?.SessionToken ?? "",
      expiration: got?.Expiration ?? new Date(),
    };
  };
}
