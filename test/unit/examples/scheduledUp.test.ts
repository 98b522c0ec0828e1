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

const check = `${variable}=1 bash check-checkout.sh`;

test("the unit checks its checkout, runs the manual's command, and then verifies", () => {
  expect(listUnitCommands("ExecStartPre")).toEqual([check]);
  expect(listUnitCommands()).toEqual([
    readJobCommand(),
    `${variable}=1 npx --no -- etcd-cluster verify`,
  ]);
});

test("the workflow runs the manual's command, and nothing that needs SSH", () => {
  const text = readFileSync(join(root, "examples/scheduled-up/etcd-renewal.yml"), "utf8");
  const commands = (parse(text) as Workflow).jobs.renew.steps.flatMap(({ run, env }) =>
    (run?.trim().split("\n") ?? []).map((line) =>
      env ? `${variable}=${env[variable] ?? ""} ${line}` : line,
    ),
  );
  expect(commands).toEqual(["npm ci", check, readJobCommand()]);
});

test.each([
  ["examples/patroni/README.md", "docs/renewals.md"],
  ["examples/ha-web-app/README.md", "examples/patroni/README.md"],
])("%s only adds targets to the command of %s", (page, base) => {
  const added = listJobTargets(page).slice(listJobTargets(base).length);
  const lines = [readJobCommand(base), ...added.map((target) => `--target '${target}'`)];
  expect(readJobCommand(page)).toBe(lines.join(" \\\n  "));
});
