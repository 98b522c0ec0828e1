/** Connects to this stack's cluster as an etcd client, through the bastion. */

import type { SshSession } from "../remote/sshSession.ts";
import { openClientAccess } from "../remote/tunnel.ts";
import type { ClusterStackOutputs } from "../stack/outputs.ts";
import type { EtcdConnectionConfig } from "./failoverClient.ts";

/** Opens the SSH tunnel, and returns its endpoints with a client certificate. */
export async function openClusterConnection(
  session: SshSession,
  stack: ClusterStackOutputs,
): Promise<EtcdConnectionConfig> {
  const { endpoints, tls } = await openClientAccess(session, stack);
  const { ca, certificate, key } = tls;
  return {
    endpoints,
    credentials: {
      rootCertificate: Buffer.from(ca),
      certChain: Buffer.from(certificate),
      privateKey: Buffer.from(key),
    },
  };
}
