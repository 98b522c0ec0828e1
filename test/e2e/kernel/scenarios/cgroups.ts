/** Runs the lab's own code for machines inside the guest, whose kernel has only cgroup v2. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { repositoryRoot } from "../../../../lab/toolchain/engine.ts";
import type { Member } from "../harness/member.ts";

export async function runLabMachine(member: Member): Promise<object> {
  const outfile = join(member.folder, "labMachine.mjs");
  await build({
    entryPoints: [join(import.meta.dirname, "../guest/labMachine.ts")],
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    banner: { js: 'const require = process.getBuiltinModule("module").createRequire("/");' },
  });
  member.cloud.put("labMachine.mjs", readFileSync(outfile));
  member.cloud.put("guard.sh", readFileSync(join(repositoryRoot, "lab/machines/guard.sh")));
  const output = await member.run(`systemctl stop agent-boot etcd-upkeep etcd
. /etc/environment
cd "$(mktemp -d)"
curl -sSf --remote-name-all "$ETCD_BOOT_STORAGE/labMachine.mjs" "$ETCD_BOOT_STORAGE/guard.sh"
/opt/etcd-cluster/node/bin/node labMachine.mjs || { tail -n 30 machines/*/console.log; exit 1; }`);
  return { checked: output.split("\n") };
}
