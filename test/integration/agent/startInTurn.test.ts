/** Tests the script that delays etcd's start while another member is starting. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createServer } from "node:tls";
import { execa } from "execa";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";

test("a member waits for a peer that completes TLS handshakes but does not answer yet, as etcd does while it starts", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-turn-"));
  mkdirSync(join(folder, "member", "wal"), { recursive: true });
  const [key, cert] = [join(folder, "key"), join(folder, "cert")];
  await execa`openssl req -x509 -newkey ed25519 -nodes -subj /CN=m1 -keyout ${key} -out ${cert}`;
  let [probes, answers] = [0, 0];
  const peer = createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (socket) => {
    socket.on("error", () => undefined);
    socket.once("data", () => {
      if ((probes += 1) <= 3) return;
      answers += 1;
      socket.end("HTTP/1.0 200 OK\r\n\r\n");
    });
  });
  t.after(() => {
    peer.close();
    rmSync(folder, { recursive: true });
  });
  await once(peer.listen(0, "127.0.0.1"), "listening");
  const { port } = peer.address() as AddressInfo;
  await execa("python3", ["-I", "-S", join(repositoryRoot, "scripts/machine/start-in-turn.py")], {
    env: {
      ETCD_NAME: "m2",
      ETCD_DATA_DIR: folder,
      ETCD_INITIAL_CLUSTER: `m1=https://127.0.0.1:${port},m2=https://127.0.0.1:1`,
      ETCD_PEER_CERT_FILE: cert,
      ETCD_PEER_KEY_FILE: key,
    },
  });
  assert.ok(answers > 0, `it went on after ${probes} requests without an answer`);
});

test("on restored data, a member waits once for those that were ready before it, whatever their names", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-turn-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  const note = join(folder, "etcd-cluster.starts-after");
  writeFileSync(note, "m2 m3\n");
  const script = `import runpy, sys
take = runpy.run_path(sys.argv[1])["take_predecessors"]
print(take("m2", ["m1", "m3"]), take("m2", ["m1", "m3"]))`;
  const program = join(repositoryRoot, "scripts/machine/start-in-turn.py");
  const { stdout } = await execa("python3", ["-I", "-S", "-c", script, program], {
    env: { ETCD_DATA_DIR: folder },
  });
  assert.equal(stdout, "['m3'] ['m1']");
  assert.equal(existsSync(note), false);
});
