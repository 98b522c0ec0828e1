/**
 * Tests sshd's settings on members and bastion. `pulumi up` and `etcd-cluster` connect to all
 * members at once, and by default sshd starts to drop connections when more than ten have not
 * logged in yet.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";

import { startSshd } from "../../support/lab/providerSshd.ts";

const scripts = join(import.meta.dirname, "../../../scripts");
const between = (file: string, first: string, last: string): string => {
  const text = readFileSync(join(scripts, file), "utf8");
  const [, rest = ""] = text.split(first);
  const [settings = ""] = rest.split(last);
  // The test's sshd has a key of its own.
  return settings.replace(/^HostKey .*\n/, "");
};
const settings = {
  bastion: between("machine/bastion.sh", "<< 'CONF'\n", "CONF\n"),
  member: between("agent/adapters/machine/sshd.ts", "const sshdSettings = `", "`;"),
};

/** How many of some connections at once, none of which logs in, are greeted. */
async function greeted(port: number, count: number): Promise<number> {
  const sockets = Array.from({ length: count }, () => connect({ host: "127.0.0.1", port }));
  const greetings = sockets.map(
    (socket) =>
      new Promise<number>((resolve) => {
        socket.once("data", (data) => {
          resolve(data.toString().startsWith("SSH-2.0") ? 1 : 0);
        });
        for (const event of ["error", "close"]) {
          socket.once(event, () => {
            resolve(0);
          });
        }
      }),
  );
  const found = await Promise.all(greetings);
  for (const socket of sockets) socket.destroy();
  return found.reduce((sum, each) => sum + each, 0);
}

for (const [machine, text] of Object.entries(settings)) {
  void test(`${machine}: connections for seven members and three operators at once are accepted`, async () => {
    assert.match(text, /^PermitRootLogin no$/m);
    // The test logs in as root, and the host's sshd may be older than Debian 13's.
    const known = text.replace(/^(PermitRootLogin|PerSourcePenalties) no$/gm, "");
    const sshd = await startSshd({ settings: known });
    try {
      assert.equal(await greeted(sshd.port, 70), 70);
    } finally {
      sshd.stop();
    }
  });

  void test(`${machine}: a connection is never idle for the 350 s after which EC2 may drop it`, () => {
    const [, seconds] = /^ClientAliveInterval (\d+)$/m.exec(text) ?? [];
    assert.ok(Number(seconds) <= 60, `ClientAliveInterval is ${seconds}`);
  });
}
