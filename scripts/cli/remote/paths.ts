/** Paths on a member's machine that the scripts use; the agent puts the files there. */

/** The agent's client certificate, and the authorities by which it verifies members. */
export const pkiFiles = {
  clientCa: "/etc/etcd/pki/client-ca.crt",
  agentCertificate: "/etc/etcd/pki/agent.crt",
  agentKey: "/etc/etcd/pki/agent.key",
} as const;

/** The agent's program. */
export const agentProgram = "/usr/local/bin/etcd-agent";

/** The systemd units in a member's journal. */
export const units = [
  "etcd.service",
  "agent-boot.service",
  "etcd-upkeep.service",
  "var-lib-etcd.mount",
  "cloud-final.service",
] as const;
