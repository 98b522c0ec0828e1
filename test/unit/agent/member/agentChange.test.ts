/** Tests what the main loop leaves behind for another release's agent. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { paths } from "../../../../scripts/agent/adapters/os/paths.ts";
import {
  readVolumeClaim,
  writeVolumeClaim,
} from "../../../../scripts/agent/adapters/volume/claim.ts";
import { runMainLoop } from "../../../../scripts/agent/member/loop.ts";

jest.mock("../../../../scripts/agent/adapters/machine/agentState.ts");
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadMachineIdentity: () => Promise.resolve({}),
}));
jest.mock("../../../../scripts/agent/adapters/machine/selfUpdate.ts", () => ({
  readInstalledRelease: jest.fn().mockResolvedValueOnce("this").mockResolvedValue("0.5.0"),
}));
jest.mock("../../../../scripts/agent/adapters/os/lock.ts");
jest.mock("../../../../scripts/agent/archive/logArchiver.ts");
jest.mock("../../../../scripts/agent/member/backgroundTasks.ts", () => ({
  listBackgroundTasks: () => [],
}));

test("a rollback leaves no claim, since the older agent would not remove it when it departs", async () => {
  const folder = mkdtempSync(`${tmpdir()}/claim-`);
  try {
    Object.assign(paths, { claim: `${folder}/claim.json` });
    await writeVolumeClaim({ instanceId: "i-0000000a" });
    expect(await runMainLoop(jest.fn())).toBe("another agent was installed; systemd starts it");
    expect(await readVolumeClaim()).toBeUndefined();
  } finally {
    rmSync(folder, { recursive: true });
  }
});
