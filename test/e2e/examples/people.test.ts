/**
 * Tests people's access with the packed command: a viewer, an admin, and locking out a leaver.
 * It needs the AWS CLI, because it pastes the runbook's commands.
 * EARLIER_PACKAGE names the tarball of an earlier release, with which the cluster then begins.
 */

import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { must } from "../lab/support.ts";
import { unpack } from "../projects/harness/packed.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import { workWithoutBastion } from "./people/jumpHost.ts";
import { lockOutLeaver, revokeClient } from "./people/leaver.ts";
import { actAsAdmin, actAsViewer, addPeople, refuseViewer } from "./people/roles.ts";

const parts = [
  addPeople,
  actAsViewer,
  refuseViewer,
  workWithoutBastion,
  actAsAdmin,
  revokeClient,
  lockOutLeaver,
];

example(
  "people",
  async (stack, context) => {
    for (const part of parts) await context.test(part.name, async (own) => part(stack, own));
  },
  {
    project: join(programFolder, "people"),
    upSeconds: 1200,
    prepare: async ({ folder }) => {
      await must("aws", ["--version"]);
      const earlier = process.env["EARLIER_PACKAGE"];
      if (earlier) await unpack(earlier, join(folder, "node_modules/etcd-cluster"));
      for (const name of ["empty", "bin"]) mkdirSync(join(folder, name));
      symlinkSync(process.execPath, join(folder, "bin/node"));
      for (const name of ["ada", "lea", "vic"])
        await must("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, name)]);
    },
  },
);
