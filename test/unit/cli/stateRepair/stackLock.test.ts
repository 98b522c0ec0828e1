/** Tests `state repair` with the answers that Pulumi Cloud gives to `pulumi cancel`. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { releaseStackLock } from "../../../../scripts/cli/commands/stateRepair.ts";

test("having no update to cancel is no failure, but any other refusal is", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "etcd-cancel-"));
  t.after(() => {
    rmSync(folder, { recursive: true });
  });
  process.env["PATH"] = folder;
  const releaseWith = (error: string) => {
    const script = `#!/bin/sh\necho 'error: ${error}' >&2\nexit 255\n`;
    writeFileSync(join(folder, "pulumi"), script, { mode: 0o755 });
    return releaseStackLock();
  };
  await releaseWith("[409] Conflict: The Update has already completed");
  await releaseWith("stack dev has never been updated");
  await assert.rejects(releaseWith("[403] Forbidden"), /Forbidden/);
});
