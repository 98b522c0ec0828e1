/** Tests what a failed restart of etcd says. */

import { ProgramFailed } from "../../../../../scripts/agent/adapters/os/process.ts";
import { restartEtcd } from "../../../../../scripts/agent/adapters/os/systemd.ts";

const mockSystemctl = { failure: new Error(), pid: 0 };

jest.mock("../../../../../scripts/agent/adapters/os/files.ts", () => ({ readFileSize: () => 0 }));
jest.mock("../../../../../scripts/agent/adapters/os/process.ts", () => ({
  ...jest.requireActual<object>("../../../../../scripts/agent/adapters/os/process.ts"),
  runOrThrow: () => Promise.reject(mockSystemctl.failure),
  runProgram: () => ({ stdout: `ActiveState=activating\nMainPID=${mockSystemctl.pid}\n` }),
}));

test.each([
  [-1, 7, /^etcd started, but did not rejoin its cluster in 120 s\. .*port 2380.*member-down`$/],
  [-1, 0, /^etcd did not start in 120 s; see `etcd-cluster status`$/],
  [1, 7, /^systemctl restart ended with 1$/],
])("systemctl ends with %i, and etcd's process id is %i", async (code, pid, message) => {
  const failure = new ProgramFailed("systemctl restart", { code, stdout: "", stderr: "" });
  Object.assign(mockSystemctl, { failure, pid });
  await expect(restartEtcd()).rejects.toThrow(message);
});
