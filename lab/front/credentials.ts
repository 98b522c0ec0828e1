/** The credentials that the lab accepts. */

import { randomBytes } from "node:crypto";
import { labAdminCredentials, officialProviderCredentials } from "../paths.ts";
import type { AwsCaller } from "./call.ts";

/** Temporary credentials as the metadata service hands them out. */
export interface TemporaryCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
  readonly expiration: Date;
}

/**
 * Lifetime of a machine's credentials. AWS gives about six hours; here they expire within a test.
 */
const roleCredentialLifetimeMs = 12 * 60 * 1000;

interface AccessKeyEntry {
  readonly caller: AwsCaller;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly issuedAt?: Date;
  readonly expiration?: Date;
}

function generateBase32String(length: number): string {
  const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  return Array.from(randomBytes(length), (byte) => alphabet.charAt(byte % 32)).join("");
}

/** The valid AWS credentials: the lab administrator's, and the temporary ones of machines. */
export class AwsCredentialStore {
  private readonly known = new Map<string, AccessKeyEntry>([
    [
      labAdminCredentials.accessKeyId,
      { caller: { kind: "admin" }, secretAccessKey: labAdminCredentials.secretAccessKey },
    ],
    [
      officialProviderCredentials.accessKeyId,
      {
        caller: { kind: "admin", by: "official provider" },
        secretAccessKey: officialProviderCredentials.secretAccessKey,
      },
    ],
  ]);

  /** Issues temporary credentials for a machine's role, or for an emulated AWS service. */
  mint(
    caller: AwsCaller,
    now = new Date(),
    lifetimeMs = roleCredentialLifetimeMs,
  ): TemporaryCredentials {
    const minted: TemporaryCredentials = {
      accessKeyId: `ASIA${generateBase32String(16)}`,
      secretAccessKey: randomBytes(30).toString("base64"),
      sessionToken: randomBytes(96).toString("base64"),
      expiration: new Date(now.getTime() + lifetimeMs),
    };
    // The credentials of emulated AWS services never expire.
    const { expiration, ...lasting } = minted;
    this.known.set(minted.accessKeyId, {
      caller,
      issuedAt: now,
      ...lasting,
      ...(caller.kind === "service" ? {} : { expiration }),
    });
    return minted;
  }

  /**
   * Looks an access key up, including expired ones, because expired and unknown are different
   * errors.
   */
  find(accessKeyId: string): AccessKeyEntry | undefined {
    return this.known.get(accessKeyId);
  }

  /** Revokes the credentials of a terminated instance. */
  revoke(instanceId: string): void {
    for (const [key, { caller }] of this.known) {
      if (caller.kind === "role" && caller.instanceId === instanceId) this.known.delete(key);
    }
  }
}
