/**
 * A person on call who is not root, and has nothing but a project with the package, Pulumi, Node
 * and etcd's programs.
 */

import { chmodSync, cpSync, mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { findBuiltEtcdFolder, defaultLabEtcdVersion } from "../../../../lab/toolchain/artifacts.ts";
import { ensurePulumiCli } from "../../../../lab/toolchain/engine.ts";
import { must, run, type Outcome } from "../../lab/support.ts";
import type { ExampleStack } from "./stack.ts";

/** Runs a program as that user, in the project. */
export type AsUser = (...argv: string[]) => Promise<Outcome>;

/**
 * The user `nobody` gets a home with copies of the programs and of the stack's state, because the
 * lab keeps both below root's.
 */
export async function userOf({ folder, environment }: ExampleStack): Promise<AsUser> {
  const home = join(folder, "home");
  const [bin, state] = [join(home, "bin"), join(home, "state")];
  mkdirSync(bin, { recursive: true });
  const engine = await ensurePulumiCli(() => undefined);
  const programs = [
    ...["node", "pulumi"].map((name) => [engine, name] as const),
    ...["etcd", "etcdctl", "etcdutl"].map(
      (name) => [findBuiltEtcdFolder(defaultLabEtcdVersion) ?? "", name] as const,
    ),
  ];
  for (const [from, name] of programs)
    cpSync(join(from, name), join(bin, name), { dereference: true });
  cpSync(fileURLToPath(environment["PULUMI_BACKEND_URL"] ?? ""), state, { recursive: true });
  await must("chown", ["-R", "nobody:", home]);
  await must("chown", ["nobody:", folder]);
  for (let above = dirname(folder); above.startsWith(`${tmpdir()}/`); above = dirname(above)) {
    chmodSync(above, 0o755);
  }
  const passed = Object.entries(environment).filter(([name]) =>
    /^(AWS_|PULUMI_(CONFIG_PASS|SKIP))/.test(name),
  );
  const env = {
    ...Object.fromEntries(passed),
    HOME: home,
    // Pulumi may take the home folder from /etc/passwd, where that of this user does not exist.
    PULUMI_HOME: join(home, ".pulumi"),
    SHELL: "/bin/sh",
    PATH: `${bin}:${dirname(folder)}/node_modules/.bin:/usr/bin:/bin`,
    PULUMI_BACKEND_URL: `file://${state}`,
    PULUMI_STACK: "dev",
  };
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const become = ["--reuid=nobody", "--regid=nogroup", "--clear-groups", "env", "-i", ...variables];
  return async (...argv) =>
    run("setpriv", [...become, ...argv], { cwd: folder, timeoutSeconds: 900 });
}
