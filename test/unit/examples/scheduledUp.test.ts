/** Tests that the unit, the workflow and the pages give the same job. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

import { listJobTargets, listUnitCommands, readJobCommand } from "../../support/renewals.ts";
import { root } from "../docs/files.ts";

interface Workflow {
  jobs: { renew: { steps: { run?: string; env?: Record<string, string> }[] } };
}

const variable = "ETCD_CLUSTER_RENEW_ONLY";

test("the unit runs the manual's command, and then verifies", () => {
  expect(listUnitCommands()).toEqual([
    readJobCommand(),
    `${variable}=1 npx --no -- etcd-cluster verify`,
  ]);
});

test("the workflow runs the manual's command, and nothing that needs SSH", () => {
  const text = readFileSync(join(root, "examples/scheduled-up/etcd-renewal.yml"), "utf8");
  const commands = (parse(text) as Workflow).jobs.renew.steps.flatMap(({ run, env }) =>
    run === undefined ? [] : [env ? `${variable}=${env[variable] ?? ""} ${run}` : run],
  );
  expect(commands).toEqual(["npm ci", readJobCommand()]);
});

test.each([
  ["examples/patroni/README.md", "docs/renewals.md"],
  ["examples/ha-web-app/README.md", "examples/patroni/README.md"],
])("%s only adds targets to the command of %s", (page, base) => {
  const added = listJobTargets(page).slice(listJobTargets(base).length);
  const lines = [readJobCommand(base), ...added.map((target) => `--target '${target}'`)];
  expect(readJobCommand(page)).toBe(lines.join(" \\\n  "));
});
