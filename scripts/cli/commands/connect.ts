/** `connect`: runs a local shell or program with an SSH tunnel to the cluster. */

import { writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { openClientAccess } from "../remote/tunnel.ts";
import { getClusterName, requireMember } from "../stack/outputs.ts";
import { printProgress } from "../terminal/output.ts";
import { openCluster } from "../remote/openCluster.ts";
import { exemptLocalhostFromProxy } from "../aws/proxyVariables.ts";

/** Returns the exit code of the user's program. */
export async function runConnectCommand(
  command: readonly string[],
  { user, member }: { readonly user?: string; readonly member?: string },
): Promise<number> {
  const { stack, session } = await openCluster();
  const members = member === undefined ? stack.members : [requireMember(stack, member)];
  const { endpoints, tls } = await openClientAccess(session, { ...stack, members }, user);
  const file = (name: string, text: string): string => {
    const path = join(session.folder, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  };
  const env = {
    ...exemptLocalhostFromProxy(process.env),
    ETCDCTL_ENDPOINTS: endpoints.join(),
    ETCDCTL_CACERT: file("ca.crt", tls.ca),
    ETCDCTL_CERT: file("client.crt", tls.certificate),
    ETCDCTL_KEY: file("client.key", tls.key),
    // An inherited login is for another etcd, and would override the certificate's user.
    ETCDCTL_USER: undefined,
    ETCDCTL_PASSWORD: undefined,
  };
  const [program = process.env["SHELL"] ?? "sh", ...args] = command;
  if (command.length === 0) {
    printProgress(
      `connected to ${getClusterName(stack)} as ${user ?? stack.operator?.name ?? "operator"}: ETCDCTL_* are set in this shell, and \`exit\` closes the tunnel`,
    );
  }
  // Leave Ctrl-C to the child program, which still needs the tunnel if it keeps running.
  process.on("SIGINT", () => undefined);
  const { exitCode, signal, code } = await execa(program, args, {
    env,
    stdio: "inherit",
    reject: false,
  });
  if (exitCode !== undefined) return exitCode;
  if (signal !== undefined) return 128 + constants.signals[signal];
  const instead = program === "etcdctl" ? "; `etcd-cluster etcdctl` runs a member's own" : "";
  throw new Error(
    code === "ENOENT"
      ? `${program} is not on this machine's PATH${instead}`
      : `${program} cannot be started: ${code}`,
  );
}
