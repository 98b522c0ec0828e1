/**
 * Tests people's access with the packed command: a viewer, an admin, and locking out a leaver.
 * It needs the AWS CLI, because it pastes the runbook's commands.
 */

import { join } from "node:path";
import { must } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import { programFolder } from "./harness/project.ts";
import { workWithoutBastion } from "./people/jumpHost.ts";
import { lockOutLeaver, revokeClient } from "./people/leaver.ts";
import { actAsAdmin, actAsViewer, addPeople, refuseViewer } from "./people/roles.ts";
import { createPeople } from "./people/shop.ts";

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
    prepare: async (stack) => {
      await must("aws", ["--version"]);
      await createPeople(stack);
    },
  },
);
