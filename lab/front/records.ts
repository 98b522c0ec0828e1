/** SDK clients that call moto directly. */

import { EC2 } from "@aws-sdk/client-ec2";
import { ElasticLoadBalancingV2 } from "@aws-sdk/client-elastic-load-balancing-v2";
import { IAM } from "@aws-sdk/client-iam";
import { KMS } from "@aws-sdk/client-kms";
import { Route53 } from "@aws-sdk/client-route-53";
import { S3 } from "@aws-sdk/client-s3";
import { SSM } from "@aws-sdk/client-ssm";
import { adminCredentials } from "../paths.ts";

/** Options every client of the lab needs: loopback endpoint, the fixed administrator, no retries that hide a fault. */
function clientOptions(endpoint: string, region: string) {
  return {
    endpoint,
    region,
    credentials: { ...adminCredentials },
    maxAttempts: 1,
  };
}

/** Direct access to moto, for the rules, the group engine and the daemon: clients per region, made when first used. */
export class Records {
  private readonly endpoint: string;
  private readonly cache = new Map<string, unknown>();

  constructor(motoPort: number) {
    this.endpoint = `http://127.0.0.1:${motoPort}`;
  }

  ec2(region: string): EC2 {
    return this.client("ec2", region, (options) => new EC2(options));
  }

  elb(region: string): ElasticLoadBalancingV2 {
    return this.client("elb", region, (options) => new ElasticLoadBalancingV2(options));
  }

  ssm(region: string): SSM {
    return this.client("ssm", region, (options) => new SSM(options));
  }

  kms(region: string): KMS {
    return this.client("kms", region, (options) => new KMS(options));
  }

  iam(): IAM {
    return this.client("iam", "us-east-1", (options) => new IAM(options));
  }

  route53(): Route53 {
    return this.client("route53", "us-east-1", (options) => new Route53(options));
  }

  s3(region: string): S3 {
    return this.client("s3", region, (options) => new S3({ ...options, forcePathStyle: true }));
  }

  private client<Client>(
    name: string,
    region: string,
    make: (options: ReturnType<typeof clientOptions>) => Client,
  ): Client {
    const key = `${name}/${region}`;
    const known = this.cache.get(key) as Client | undefined;
    if (known !== undefined) return known;
    const made = make(clientOptions(this.endpoint, region));
    this.cache.set(key, made);
    return made;
  }
}

/** The region of a bucket; an error when there is none of that name. */
export async function regionOf(records: Records, Bucket: string): Promise<string> {
  const { LocationConstraint } = await records.s3("us-east-1").getBucketLocation({ Bucket });
  return LocationConstraint ?? "us-east-1";
}

/** Middleware that adds a header to a call, so that our patches to moto (lab/front/moto/server.py) recognise it. */
export function labHeader(name: string) {
  return <Input, Output>(next: (args: Input) => Promise<Output>) =>
    (args: Input): Promise<Output> => {
      (args as { request: { headers: Record<string, string> } }).request.headers[name] = "1";
      return next(args);
    };
}
