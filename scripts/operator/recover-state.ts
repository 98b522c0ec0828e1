/** The older form of `etcd-cluster state repair`, kept for scripts that call it. */

import { repairPulumiState } from "../cli/commands/stateRepair.ts";
import { runLegacyScript } from "./shared/runScript.ts";

const usage = `recover-state.ts [--dry-run | --apply] [--take-back]
Cleans up after a \`pulumi up\` that was killed: releases its lock, finds in AWS what it had started to create, and adopts that into the
state (or deletes it, if it is only an attachment), so that the next \`pulumi up\` creates nothing twice.
--take-back also undoes replacements that the run had started: the state has the old resources again, and the next \`pulumi up\`, with the
previous settings, deletes the new ones. A resource that was still being created is only named; delete it yourself.
Without --apply it only prints what it would do. Run it in the shell in which you run \`pulumi up\`; it refuses while Pulumi runs.`;

const flag = { type: "boolean", default: false } as const;
const flags = { apply: flag, "dry-run": flag, "take-back": flag };

await runLegacyScript("recover-state", usage, flags, (values) =>
  repairPulumiState({
    apply: values.apply && !values["dry-run"],
    takesBack: values["take-back"],
    how: "--apply",
  }),
);
