/** Looks up the policies that apply to a call. */

import type { KeyMetadata } from "@aws-sdk/client-kms";
import { getBucketRegion, type MotoClients } from "../motoClients.ts";
import { parseIamPolicy, type ParsedPolicyStatement } from "./evaluate.ts";

/** Reads IAM, bucket and key policies from moto, and caches them until one changes. */
export class IamPolicyCache {
  private readonly clients: MotoClients;
  private readonly cache = new Map<string, Promise<unknown>>();

  constructor(clients: MotoClients) {
    this.clients = clients;
  }

  /** Clears the cache; called when any policy, role, key or bucket has changed. */
  clear(): void {
    this.cache.clear();
  }

  /** Statements of a role's inline and attached policies. */
  getRolePolicies(roleName: string): Promise<ParsedPolicyStatement[]> {
    return this.cached(`role/${roleName}`, async () => {
      const iam = this.clients.iam();
      const { PolicyNames = [] } = await iam.listRolePolicies({ RoleName: roleName });
      const { AttachedPolicies = [] } = await iam.listAttachedRolePolicies({ RoleName: roleName });
      const inline = PolicyNames.map(async (PolicyName) => {
        const { PolicyDocument } = await iam.getRolePolicy({ RoleName: roleName, PolicyName });
        return parseIamPolicy(decodeURIComponent(PolicyDocument ?? "{}"));
      });
      const attached = AttachedPolicies.map(({ PolicyArn }) => this.getManagedPolicy(PolicyArn));
      return (await Promise.all([...inline, ...attached])).flat();
    });
  }

  getTrustPolicy(roleName: string): Promise<ParsedPolicyStatement[]> {
    return this.cached(`trust/${roleName}`, async () => {
      const { Role } = await this.clients.iam().getRole({ RoleName: roleName });
      return parseIamPolicy(decodeURIComponent(Role?.AssumeRolePolicyDocument ?? "{}"));
    });
  }

  /** Returns the statements of a role's permissions boundary; undefined if the role has none. */
  getPermissionsBoundary(roleName: string): Promise<ParsedPolicyStatement[] | undefined> {
    return this.cached(`boundary/${roleName}`, async () => {
      const { Role } = await this.clients.iam().getRole({ RoleName: roleName });
      const arn = Role?.PermissionsBoundary?.PermissionsBoundaryArn;
      return arn === undefined ? undefined : this.getManagedPolicy(arn);
    });
  }

  private async getManagedPolicy(PolicyArn: string | undefined): Promise<ParsedPolicyStatement[]> {
    const iam = this.clients.iam();
    const { Policy } = await iam.getPolicy({ PolicyArn });
    const { PolicyVersion } = await iam.getPolicyVersion({
      PolicyArn,
      VersionId: Policy?.DefaultVersionId,
    });
    return parseIamPolicy(decodeURIComponent(PolicyVersion?.Document ?? "{}"));
  }

  /** Returns the statements of a bucket policy; empty if the bucket or its policy is missing. */
  getBucketPolicy(region: string, bucket: string): Promise<ParsedPolicyStatement[]> {
    return this.cached(`bucket/${bucket}`, async () => {
      const policy = await this.ignoreNotFound(() =>
        this.clients.s3(region).getBucketPolicy({ Bucket: bucket }),
      );
      return policy?.Policy === undefined ? [] : parseIamPolicy(policy.Policy);
    });
  }

  /** Returns the KMS key of a bucket's default encryption, if any. */
  getBucketKmsKey(region: string, bucket: string): Promise<string | undefined> {
    return this.cached(`encryption/${bucket}`, async () => {
      const found = await this.ignoreNotFound(() =>
        this.clients.s3(region).getBucketEncryption({ Bucket: bucket }),
      );
      return found?.ServerSideEncryptionConfiguration?.Rules?.[0]
        ?.ApplyServerSideEncryptionByDefault?.KMSMasterKeyID;
    });
  }

  getBucketRegion(bucket: string): Promise<string> {
    return this.cached(`region/${bucket}`, () => getBucketRegion(this.clients, bucket));
  }

  /** Returns a key's ARN and state; undefined if the region has no such key. */
  getKeyMetadata(region: string, keyId: string): Promise<KeyMetadata | undefined> {
    return this.cached(`state/${region}/${keyId}`, async () => {
      const found = await this.ignoreNotFound(() =>
        this.clients.kms(region).describeKey({ KeyId: keyId }),
      );
      return found?.KeyMetadata;
    });
  }

  getKeyPolicy(region: string, keyId: string): Promise<ParsedPolicyStatement[]> {
    return this.cached(`key/${keyId}`, async () => {
      const { Policy } = await this.clients
        .kms(region)
        .getKeyPolicy({ KeyId: keyId, PolicyName: "default" });
      return parseIamPolicy(Policy ?? "{}");
    });
  }

  /** Returns a key's tags as condition keys. */
  getKeyTagContext(region: string, keyId: string): Promise<Record<string, string[]>> {
    return this.cached(`tags/${keyId}`, async () => {
      const { Tags = [] } = await this.clients.kms(region).listResourceTags({ KeyId: keyId });
      return Object.fromEntries(
        Tags.map(({ TagKey = "", TagValue = "" }) => [
          `aws:resourcetag/${TagKey.toLowerCase()}`,
          [TagValue],
        ]),
      );
    });
  }

  private cached<Value>(key: string, read: () => Promise<Value>): Promise<Value> {
    const known = this.cache.get(key) as Promise<Value> | undefined;
    if (known !== undefined) return known;
    const reading = read();
    this.cache.set(key, reading);
    reading.catch(() => this.cache.delete(key));
    return reading;
  }

  private async ignoreNotFound<Value>(read: () => Promise<Value>): Promise<Value | undefined> {
    try {
      return await read();
    } catch (error) {
      const name = error instanceof Error ? error.name : "";
      if (
        /^NoSuch|NotFound(Error|Exception)$|^ServerSideEncryptionConfigurationNotFound/.test(name)
      )
        return undefined;
      throw error;
    }
  }
}
