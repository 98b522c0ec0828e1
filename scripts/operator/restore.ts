/** The older form of `etcd-cluster restore`, kept for scripts that call it. */

import { restoreWithoutQuorum } from "../cli/recovery/withoutQuorum.ts";
import { exitCodes, printResult } from "../cli/terminal/output.ts";
import { parseTimeoutSeconds } from "./shared/arguments.ts";
import { runLegacyScript } from "./shared/runScript.ts";

const usage = `restore.ts [--copy NAME | --before-revision N | --at TIME] [--fenced m2,m3] [--timeout-seconds 120] [--confirm CLUSTER]
Restores the cluster, as its next generation, from the newest copy of its data or the one that --copy names. Without --confirm
and the cluster's name it changes nothing: it prints the copies and what each member has reported.
--before-revision 4711 and --at 2026-12-17T15:03:10Z go back to a moment; that needs backup.journalSeconds. They first print what is lost.
Every member in the roster must have stopped etcd and reported its data, or be fenced. --fenced names members that cannot
answer; each must have its group at zero, its machine terminated and its volume detached.`;

const text = { type: "string" } as const;
const flags = {
  copy: text,
  "before-revision": text,
  at: text,
  fenced: text,
  confirm: text,
  "timeout-seconds": { type: "string", default: "120" },
} as const;

await runLegacyScript("restore", usage, flags, async (values) => {
  const answer = await restoreWithoutQuorum({
    ...values,
    beforeRevision: values["before-revision"],
    timeoutSeconds: parseTimeoutSeconds(values["timeout-seconds"]),
  });
  if (answer !== undefined) {
    printResult(
      `generation ${String(answer.begun)} is starting; \`make status\` shows its progress`,
    );
  }
  return exitCodes.ok;
});
