/**
 * Runs the shell blocks of docs/operations.md, in the page's order, on one cluster. RUNBOOK selects runbooks by their anchors, separated by
 * commas; the first one always runs, because it builds the cluster.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { chosen } from "../lab/chosen.ts";
import { labEnvironment, make, repository, run, shellBlocks, source } from "../lab/support.ts";

const config = join(repository, "Pulumi.dev.yaml");
const tracked = readFileSync(config, "utf8");

/** A heading of the page and the blocks below it. */
interface Runbook {
  readonly title: string;
  readonly blocks: readonly string[];
}

function runbooks(page: string): Runbook[] {
  return page
    .split(/^(?=#{2,3} )/m)
    .map((section) => ({
      title: /^#+ (.*)$/m.exec(section)?.[1] ?? "",
      blocks: shellBlocks(section),
    }))
    .filter(({ blocks }) => blocks.length > 0);
}

/** Makes a block fail when a command after `!` succeeds. `set -e` ignores such lines, but not a subshell around them. */
const strictly = (block: string): string => block.replaceAll(/^! .*$/gm, "($&\n)");

const scratch = mkdtempSync(join(tmpdir(), "etcd-runbooks-"));

before(async () => {
  await make("down");
});

after(async () => {
  await make("down");
  // `pulumi config set` writes into the tracked file, as it should for its user.
  writeFileSync(config, tracked);
  rmSync(scratch, { recursive: true });
});

const wanted = [
  "Try it in the lab",
  "What happened",
  "Changing a running cluster",
  "Upgrade",
  "Downgrade",
  "Change the instance type or the image",
  "Replace a member's machine on purpose",
  "Larger or faster volumes",
  "After a volume was lost",
  "Evict a compromised member",
  "Grow",
  "Shrink",
  "Revert a prefix",
  "Restore to a point",
  "Go back to a moment",
  "Destroy a cluster, and bring its data back",
  "etcdctl and other clients on your machine",
  "Renew certificates",
  "Rotate a certificate authority",
  "Access control",
  "Alarms",
];

const all = runbooks(source("docs/operations.md"));

test("every operation has a runbook with commands", () => {
  assert.deepEqual(
    all.map(({ title }) => title),
    wanted,
  );
});

const anchorOf = ({ title }: Runbook): string =>
  title
    .toLowerCase()
    .replace(/[^a-z0-9 ]/g, "")
    .replaceAll(" ", "-");
const anchors = chosen(all.map(anchorOf), process.env["RUNBOOK"] ?? "");

let broken: string | undefined;
for (const [at, runbook] of all.entries()) {
  if (at > 0 && !anchors.includes(anchorOf(runbook))) continue;
  const { title, blocks } = runbook;
  test(title, async (t) => {
    if (broken !== undefined) {
      t.skip(`"${broken}" has left the cluster in another state`);
      return;
    }
    broken = title;
    const script = join(scratch, `${String(at)}.sh`);
    writeFileSync(script, ["set -euo pipefail", "set -x", ...blocks.map(strictly)].join("\n"));
    // The first one brings the lab up, by the page's own words.
    const env = at === 0 ? {} : await labEnvironment("dev");
    const outcome = await run("bash", [script], { env, timeoutSeconds: 1200 });
    assert.equal(outcome.code, 0, `${outcome.stdout.slice(-8000)}\n${outcome.stderr.slice(-8000)}`);
    t.diagnostic(`${title}: ${outcome.seconds.toFixed(0)} s`);
    broken = undefined;
  });
}
