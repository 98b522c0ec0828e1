/** Configures AWS clients from the shell as the AWS CLI would: with its proxy, and an MFA prompt. */

import { defaultProvider, type DefaultProviderInit } from "@aws-sdk/credential-provider-node";
import { getProfileName, parseKnownFiles } from "@smithy/core/config";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { quoteShellWords } from "../terminal/shellWords.ts";
import { promptForLine } from "../terminal/prompt.ts";
import { getProxyAgents, type ProxyAgents } from "./proxyAgent.ts";

/** Each MFA device is asked for once: a later prompt would appear in the midst of other output. */
const askedMfaDevices = new Set<string>();

const hasTerminal = (): boolean => process.stdin.isTTY && process.stderr.isTTY;

async function askForMfaCode(device: string, profile: string, mayPrompt: boolean): Promise<string> {
  if (!mayPrompt || !hasTerminal()) {
    throw new Error(
      `the profile ${profile} needs an MFA code, which cannot be asked for here. On a terminal, first run \`eval "$(aws configure export-credentials --profile ${quoteShellWords([profile])} --format env)"; unset AWS_PROFILE\``,
    );
  }
  if (askedMfaDevices.has(device))
    throw new Error(`the profile ${profile} needs a new MFA code: run this again`);
  askedMfaDevices.add(device);
  const typed = await promptForLine(`MFA code for ${device}: `, process.stderr, {
    exitsOnCtrlC: true,
  });
  const code = typed.replace(/\s/g, "");
  if (code === "") throw new Error(`no MFA code was given for the profile ${profile}`);
  return code;
}

/** Whether a profile, or one of its source profiles, makes a sign-in prompt for an MFA code. */
export async function willPromptForMfa(source: { readonly profile?: string }): Promise<boolean> {
  if (!hasTerminal()) return false;
  const profiles = await parseKnownFiles({});
  const chain = new Set([getProfileName(source)]);
  for (const name of chain) {
    const { role_arn, mfa_serial, source_profile } = profiles[name] ?? {};
    if (role_arn && mfa_serial) return true;
    if (source_profile) chain.add(source_profile);
  }
  return false;
}

/** The SDK skips a profile that does not exist, and says only that it found no credentials. */
async function explainSignInError(error: unknown): Promise<unknown> {
  const profile = process.env["AWS_PROFILE"];
  if (!profile || Object.hasOwn(await parseKnownFiles({}), profile)) return error;
  return new Error(
    `AWS_PROFILE is ${JSON.stringify(profile)}, but there is no such profile: \`aws configure list-profiles\` lists yours (${errorMessage(error)})`,
    { cause: error },
  );
}

export interface ShellClientConfig {
  readonly requestHandler: ProxyAgents;
  readonly credentialDefaultProvider: typeof defaultProvider;
}

/** For a client that signs with the shell's credentials, whichever account they are for. */
export function getShellClientConfig({ mayPrompt = false } = {}): ShellClientConfig {
  const requestHandler = getProxyAgents();
  return {
    requestHandler,
    credentialDefaultProvider: (init: DefaultProviderInit = {}) => {
      const provide = defaultProvider({
        ...init,
        // The clients for single sign-on do not inherit the request handler.
        clientConfig: { requestHandler },
        mfaCodeProvider: async (device) => askForMfaCode(device, getProfileName(init), mayPrompt),
      });
      return async (options) =>
        provide(options).catch(async (error: unknown) => {
          throw await explainSignInError(error);
        });
    },
  };
}
