/**
 * Runs docs/rehearsals.md and the runbooks that it follows, in the page's order, on one cluster.
 * RUNBOOK selects rehearsals by their anchors, separated by commas; the first one always runs,
 * because it builds the cluster. test/unit/docs/commands.test.ts checks that no runbook is left
 * out.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { chosen } from "../../../scripts/build/testRunner/chosen.ts";
import { labEnvironment, make, repository, run, uninterrupted } from "../lab/support.ts";
import { rehearsals, scriptsOf } from "./rehearsals.ts";
import { assertOnlyToleratedAlarms } from "../../support/toleratedAlarms.ts";

const config = join(repository, "Pulumi.dev.yaml");
const tracked = readFileSync(config, "utf8");
const scratch = mkdtempSync(join(tmpdir(), "etcd-runbooks-"));

before(async () => {
  Object.assign(process.env, uninterrupted);
  await make("down");
});

after(async () => {
  await make("down");
  // `pulumi config set` writes into the tracked file, as it should for its user.
  writeFileSync(config, tracked);
  rmSync(scratch, { recursive: true });
});

const all = rehearsals();
const anchors = chosen(
  all.map(({ anchor }) => anchor),
  process.env["RUNBOOK"] ?? "",
);
const selected = all.filter(({ anchor }, at) => at === 0 || anchors.includes(anchor));
const scripts = scriptsOf(selected, "etcd-dev");

/** The rehearsals kill, replace, add and remove members in quick succession. */
const rehearsedAlarms = [
  "leader-changes",
  "quorum-at-risk",
  "members-unexpected",
  "machine-or-volume-lost",
];

/** The lab's shell, with the plain etcdctl that one rehearsal asks its reader to have. */
async function buildReaderEnvironment() {
  const env = await labEnvironment("dev");
  return { ...env, PATH: `${env["PATH"] ?? ""}:${await ensureDefaultEtcd()}` };
}

let broken: string | undefined;
for (const [at, { title }] of selected.entries()) {
  test(title, async (t) => {
    if (broken !== undefined) {
      t.skip(`"${broken}" has left the cluster in another state`);
      return;
    }
    broken = title;
    const script = join(scratch, `${String(at)}.sh`);
    writeFileSync(script, scripts[at] ?? "false");
    // The first one brings the lab up, by the page's own words.
    const env = at === 0 ? {} : await buildReaderEnvironment();
    const outcome = await run("bash", [script], { env, timeoutSeconds: 1200 });
    assert.equal(outcome.code, 0, `${outcome.stdout.slice(-8000)}\n${outcome.stderr.slice(-8000)}`);
    if (/^etcd-cluster (status|alarms)\b/m.test(scripts[at] ?? ""))
      assertOnlyToleratedAlarms(outcome.stdout, rehearsedAlarms);
    t.diagnostic(`${title}: ${outcome.seconds.toFixed(0)} s`);
    broken = undefined;
  });
}
