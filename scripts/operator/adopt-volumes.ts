/** The older form of `etcd-cluster state adopt-volumes`, kept for scripts that call it. */

import { runAdoptVolumesCommand } from "../cli/commands/stateAdoptVolumes.ts";
import { confirmByFlag } from "./shared/confirmation.ts";
import { runLegacyScript } from "./shared/runScript.ts";

const usage = `adopt-volumes.ts [--apply]
A member that lost its data volume creates another one, which Pulumi does not know of. This reads from every member which volume it uses, puts
that volume into the state in place of the lost one, and refreshes it, so that the next \`pulumi up\` keeps it and does not create a third.
For a member that does not answer it asks EC2: the member must have only one volume, and a machine must have it attached.
Without --apply it only prints what it would do.`;

const flags = { apply: { type: "boolean", default: false } } as const;

await runLegacyScript("adopt-volumes", usage, flags, ({ apply }) =>
  runAdoptVolumesCommand(confirmByFlag(apply, "nothing was changed; --apply adopts them\n")),
);
