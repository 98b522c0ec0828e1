/** Nothing that is typed after `etcdctl` is in the command line that sshd and sudo get. */

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { findEncodedForms } from "../../support/encodings.ts";
import { startSshCluster } from "../../support/etcd/sshCluster.ts";
import { until } from "../../support/poll.ts";
import { needs } from "../../support/programs.ts";

const cluster = await startSshCluster();
after(() => cluster.stop());

const mark = "marked-7f3a91c4";

test("the search finds a mark at every alignment of Base64, also in a split entry", () => {
  for (const before of ["", "a", "ab"]) {
    const packed = Buffer.from(`${before}${mark}"]`).toString("base64");
    const split = `${packed.slice(0, 9)}\n ada : (command continued) ${packed.slice(9)}`;
    for (const log of [packed, split]) assert.equal(findEncodedForms(log, mark).length, 1);
  }
});

for (const line of [
  `put /k ${mark}`,
  `user add bob:${mark}`,
  `user add eve --new-user-password ${mark}`,
  `get /k --user bob --password ${mark}`,
  `defrag --user=bob:${mark}`,
  `snapshot save copy.db --user bob:${mark}`,
  `lock ${mark} true`,
]) {
  test(line, async () => {
    cluster.write("logins", "");
    const env = { ETCDCTL_WATCH_KEY: mark };
    const { exitCode, stderr } = await (await cluster.start(line.split(" "), { env })).child;
    assert.equal(exitCode, 0, stderr);
    const logins = readFileSync(join(cluster.folder, "logins"), "utf8");
    assert.match(logins, /^sudo -n python3 .*\n$/);
    assert.deepEqual(findEncodedForms(logins, mark), []);
  });
}

test("a password and a value can be typed on a terminal", needs("script"), async () => {
  const logins = cluster.write("logins", "");
  const run = await cluster.start(["put", "/typed", "--user", "bob"], { hasTerminal: true });
  await until("the login", () => readFileSync(logins, "utf8") !== "", 30);
  run.child.stdin.write('{"a":');
  await run.waitForText('{"a":');
  run.child.stdin.write("1}\n\u0004");
  await run.waitForText("Password: ");
  run.child.stdin.write("password\n");
  const { exitCode, stdout } = await run.child;
  assert.deepEqual([exitCode, stdout.trimEnd().split("\r\n").at(-1)], [0, "OK"], stdout);
  assert.equal((await cluster.etcdctl("get", "/typed", "--print-value-only")).trim(), '{"a":1}');
});

test("a machine that drops the variables runs nothing, and says what it must allow", async (t) => {
  const file = cluster.write("no-variables", "");
  t.after(() => {
    rmSync(file);
  });
  const { exitCode, stderr } = await (await cluster.start(["put", "/dropped", mark])).child;
  assert.equal(exitCode, 1);
  assert.match(stderr, /^etcdctl was not run, because LC_ETCD_COMMAND_0 has not .* pass on LC_\*/m);
  assert.equal(await cluster.etcdctl("get", "/dropped"), "");
});
