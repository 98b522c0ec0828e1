/** Connects the agent's code to a test's own AWS clients. */

import type { S3 } from "@aws-sdk/client-s3";
import type { AwsClients } from "../../../scripts/agent/adapters/aws/clients.ts";
import type { Machine } from "../../../scripts/agent/adapters/machine/desiredState.ts";
import type { RootedAgent } from "./agentLibrary.ts";

type TestClients = { readonly [Name in keyof AwsClients]?: Awaited<ReturnType<AwsClients[Name]>> };

/** A call of any other service fails, and so never reaches AWS. */
export function provideClients({ s3, uploads, ec2, ssm, cloudWatch }: TestClients): AwsClients {
  const provide =
    <Client>(client: Client | undefined) =>
    () =>
      client ? Promise.resolve(client) : Promise.reject(new Error("the test has no such client"));
  return {
    s3: provide(s3),
    s3WithoutRetries: provide(s3),
    uploads: provide(uploads),
    ec2: provide(ec2),
    ssm: provide(ssm),
    cloudWatch: provide(cloudWatch),
  };
}

/** What an agent knows of its machine. */
export function buildMachineIdentity(agent: RootedAgent, member: string, s3: S3): Machine {
  const clients = provideClients({ s3, uploads: s3 });
  const bucket = new agent.Bucket(clients, "test-bucket");
  return { cluster: "test", member, region: "eu-central-1", clients, bucket };
}
