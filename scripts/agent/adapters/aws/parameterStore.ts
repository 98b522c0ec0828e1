/** Reads secrets from SSM. */

import type { AwsClients } from "./clients.ts";

/** A private key from the parameter store. It is never logged; callers keep it on the root disk only. */
export async function secret(clients: AwsClients, name: string): Promise<string> {
  const { GetParameterCommand } = await import("./sdk/ssm.ts");
  const ssm = await clients.ssm();
  const { Parameter } = await ssm.send(
    new GetParameterCommand({ Name: name, WithDecryption: true }),
  );
  const value = Parameter?.Value;
  if (value === undefined || !value.includes("PRIVATE KEY-----")) {
    throw new Error(`the parameter ${name} holds no private key`);
  }
  return value.endsWith("\n") ? value : `${value}\n`;
}
