/** What the commands know about a cluster. */

import { z } from "zod";
import {
  clusterDescriptionSchema,
  type ClusterDescription,
} from "../../../components/contract/stored/clusterDescription.ts";

const { shape: described } = clusterDescriptionSchema;

/** The stack outputs that the commands use. */
export const stackOutputsSchema = z.object({
  bastionHost: described.bastionHost,
  bastionHostKey: described.bastionHostKey,
  bastionLogin: described.bastionLogin
    .unwrap()
    .extend({ privateKey: z.string().startsWith("-----BEGIN ") })
    .nullish()
    .transform((login) => login ?? undefined),
  members: described.members,
  memberHostKeys: described.memberHostKeys,
  sshPrivateKey: z.string().startsWith("-----BEGIN "),
  // The remaining outputs are optional, because only some commands need them.
  backupBucket: z
    .string()
    .regex(/^[a-z0-9][a-z0-9.-]{2,62}$/)
    .optional()
    .catch(undefined),
  deletionProtection: z.boolean().optional().catch(undefined),
  /** Set if the last completed run had `accessControl.enabled`. Only the state tells. */
  hasAccessControl: z.literal(true).optional().catch(undefined),
  caCertificate: z.string().optional().catch(undefined),
  issued: z.record(z.string(), z.string()).optional().catch(undefined),
  clientCertificate: z.string().optional().catch(undefined),
  clientKey: z.string().optional().catch(undefined),
  userCertificates: z
    .record(z.string(), z.object({ certificate: z.string(), key: z.string() }))
    .optional()
    .catch(undefined),
});

/** The person that `--operator` names, with the file of `--ssh-key`. */
export type NamedOperator = ClusterDescription["operators"][string] & {
  readonly name: string;
  readonly keyFile?: string | undefined;
};

/**
 * A cluster's stack outputs, or its published description, which has none of the private keys.
 * Never print them whole.
 */
export type ClusterStackOutputs = Omit<
  z.infer<typeof stackOutputsSchema>,
  "sshPrivateKey" | "bastionLogin"
> & {
  readonly sshPrivateKey?: string;
  readonly bastionLogin: { port: number; user: string; privateKey?: string } | undefined;
  readonly operator?: NamedOperator | undefined;
};
