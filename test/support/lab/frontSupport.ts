/** Starts the lab's AWS API without machines. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { CloudWatch } from "@aws-sdk/client-cloudwatch";
import { EC2 } from "@aws-sdk/client-ec2";
import { ElasticLoadBalancingV2 } from "@aws-sdk/client-elastic-load-balancing-v2";
import { IAM } from "@aws-sdk/client-iam";
import { KMS } from "@aws-sdk/client-kms";
import { Route53 } from "@aws-sdk/client-route-53";
import { S3 } from "@aws-sdk/client-s3";
import { SSM } from "@aws-sdk/client-ssm";
import { STS } from "@aws-sdk/client-sts";
import { LabDaemon } from "../../../lab/daemon/lab.ts";
import { FakeMachineBackend, type MachineBackend } from "../../../lab/daemon/machineBackend.ts";
import { labAdminCredentials } from "../../../lab/paths.ts";
import { ensureMotoInstalled } from "../../../lab/toolchain/moto.ts";
import { eventually } from "../poll.ts";
import { reservePort } from "../ports.ts";

/** The region of every test. */
export const region = "eu-central-1";

/** Credentials as SDK clients take them. */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** A lab without machines, with real moto, on ports of its own. */
export interface TestLab {
  readonly lab: LabDaemon;
  readonly folder: string;
  readonly sockets: { readonly front: string; readonly imds: string };
  /** Deletes all that moto stores. Auto Scaling groups and credentials are not in moto. */
  readonly resetMoto: () => Promise<void>;
  readonly stop: () => Promise<void>;
}

/** Starts a lab; `reality` replaces the machines, which exist only on paper by default. */
export async function startTestLab(
  reality: MachineBackend = new FakeMachineBackend(),
  log: (line: string) => void = () => undefined,
): Promise<TestLab> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-cluster-front-"));
  const sockets = { front: join(folder, "front.sock"), imds: join(folder, "imds.sock") };
  const interpreter = process.env["ETCD_LAB_MOTO_PYTHON"];
  const motoPort = await reservePort();
  const lab = await LabDaemon.start({
    region,
    frontPort: await reservePort(),
    motoPort,
    runFolder: folder,
    sockets,
    python:
      interpreter === undefined
        ? { site: await ensureMotoInstalled(() => undefined) }
        : { interpreter },
    backend: reality,
    log,
    onShutdown: (reason) => {
      throw new Error(`the lab ended: ${reason}`);
    },
  });
  return {
    lab,
    folder,
    sockets,
    resetMoto: async () => {
      const answer = await fetch(`http://127.0.0.1:${motoPort}/moto-api/reset`, { method: "POST" });
      if (!answer.ok) throw new Error(`moto was not reset: ${await answer.text()}`);
    },
    stop: async () => {
      await lab.stop();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** SDK clients of one caller, as the providers and the agent make them. */
export function createAwsClients(
  endpoint: string,
  credentials: Credentials = labAdminCredentials,
  place = region,
) {
  const options = { endpoint, region: place, credentials: { ...credentials }, maxAttempts: 1 };
  return {
    autoscaling: new AutoScaling(options),
    cloudWatch: new CloudWatch(options),
    ec2: new EC2(options),
    elb: new ElasticLoadBalancingV2(options),
    iam: new IAM(options),
    kms: new KMS(options),
    route53: new Route53(options),
    s3: new S3({ ...options, forcePathStyle: true }),
    ssm: new SSM(options),
    sts: new STS(options),
  };
}

/** All clients of one caller. */
export type Clients = ReturnType<typeof createAwsClients>;

/**
 * Repeats a call until AWS accepts it, because new IAM resources are not visible everywhere at
 * once.
 */
export async function retryUntilAccepted<Answer>(call: () => Promise<Answer>): Promise<Answer> {
  return eventually(call, 10, 50);
}
