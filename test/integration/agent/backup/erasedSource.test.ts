/** Tests that a recovery's source has no deleted value, and that erasing can never cost the source. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { snapshotSurvivorData } from "../../../../scripts/agent/backup/snapshotFromWal.ts";
import { EtcdProcesses } from "../../../support/etcd/etcdProcesses.ts";
import { forEachMinor } from "../../../support/etcd/etcdPrograms.ts";

await forEachMinor((_version, programs) => {
  it("a source is erased, unless that fails or changes its keys", async () => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-erased-"));
    const etcd = new EtcdProcesses(folder, programs);
    after(async () => {
      await etcd.end();
      rmSync(folder, { recursive: true });
    });
    const [survivor = assert.fail()] = await etcd.form(["m1"]);
    for (let n = 0; n < 40; n += 1) await etcd.put(survivor, `gone/${n}`, "SECRET".repeat(5000));
    await etcd.etcdctl(survivor, "del", "--prefix", "gone/");
    await etcd.put(survivor, "kept", "FIRST-VALUE");
    await etcd.etcdctl(survivor, "compact", "43", "--physical");
    await etcd.put(survivor, "kept", "second");
    await etcd.stop(survivor, "SIGKILL");

    const onErasedCopy = {
      intact: ":",
      changed: 'sed -i s/FIRST-VALUE/OTHER-VALUE/g "$3"',
      refused: "echo damaged >&2; exit 1",
      killed: "kill -9 $$",
    };
    for (const [name, line] of Object.entries(onErasedCopy)) {
      const etcdFolder = mkdtempSync(join(folder, "programs-"));
      symlinkSync(join(programs, "etcd"), join(etcdFolder, "etcd"));
      const script = `#!/bin/sh\ncase "$3" in *.erased) ${line};; esac\nexec '${programs}/etcdutl' "$@"\n`;
      writeFileSync(join(etcdFolder, "etcdutl"), script, { mode: 0o755 });
      const warnings: string[] = [];
      const { file, sha256 } = await snapshotSurvivorData({
        dataDirectory: survivor.data,
        workFolder: join(folder, "work"),
        etcdFolder,
        log: (text) => warnings.push(...(text.match(/^the source keeps its free pages/) ?? [])),
        erasesFreePages: true,
      });
      const bytes = readFileSync(file);
      const isErased = name === "intact";
      assert.deepEqual(
        [bytes.includes("SECRET"), warnings.length, sha256],
        [!isErased, isErased ? 0 : 1, createHash("sha256").update(bytes).digest("hex")],
        name,
      );
      const member = etcd.member(name);
      await etcd.restore(file, member, []);
      etcd.start(member, [member], "new");
      await etcd.serving(member);
      assert.equal(await etcd.etcdctl(member, "get", "kept", "--rev=43"), "kept\nFIRST-VALUE");
      await etcd.stop(member, "SIGKILL");
    }
  });
});
