/** The older form of `etcd-cluster backup import`, kept for scripts that call it. */

import { applyBackupImport, planBackupImport } from "../cli/commands/backupImport.ts";
import { confirmByClusterName } from "../cli/stack/confirmation.ts";
import { UsageError } from "../cli/terminal/errors.ts";
import { exitCodes, printResult } from "../cli/terminal/output.ts";
import { runLegacyScript } from "./shared/runScript.ts";

const usage = `import-backup.ts --from BUCKET [--key backups/m1/….db] [--uid UUID --confirm CLUSTER]
Makes a backup of this stack's cluster from another cluster's bucket, or from that bucket's copy in another region: from the newest backup and
the log after it, or from one backup (--key). restore.ts then restores it. This cluster must be new, and enough of its members fenced that it
has no quorum. Without --uid (the other cluster's clusterUid) and --confirm (this cluster's name) it changes nothing, and prints what it would
do and the options for it. The other cluster's bucket is only read.`;

const text = { type: "string" } as const;
const flags = { from: text, uid: text, key: text, confirm: text };

await runLegacyScript("import-backup", usage, flags, async ({ from, uid, key, confirm }) => {
  if (from === undefined || (confirm !== undefined && uid === undefined)) {
    throw new UsageError(`${from === undefined ? "--from" : "--uid"} is missing\nusage: ${usage}`);
  }
  const plan = await planBackupImport({ from, key, uid }, confirmByClusterName(confirm));
  if (confirm !== undefined) return applyBackupImport(plan);
  const { cluster, found } = plan;
  printResult(
    `nothing was changed; to import this into ${cluster}: --uid ${found.uid} --confirm ${cluster}`,
  );
  return exitCodes.ok;
});
