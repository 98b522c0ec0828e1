/** Tests what a viewer's forced command lets through. */

import { agentBinaryPath } from "../../../../components/contract/machinePaths.ts";
import { resolveViewerCommand } from "../../../../scripts/agent/commands/view.ts";
import {
  buildJournalTimeFlags,
  buildJournalUnitFlags,
} from "../../../../scripts/cli/commands/logs.ts";
import { encodeRemoteCommand } from "../../../../scripts/cli/remote/sshSession.ts";

jest.mock("execa", () => ({ execa: () => undefined }));

const resolve = (argv: string[]) => resolveViewerCommand(encodeRemoteCommand(argv, { root: true }));
const journal = ["env", "SYSTEMD_COLORS=0", "journalctl", "--no-pager", "--output=short-iso"];
const logs = [...journal, "--lines=all", ...buildJournalUnitFlags()];
const loop = ["sh", "-c", 'while "$@" 2>&1 | tail -n 1; do sleep 2; done', "sh"];

test.each([
  [[agentBinaryPath, "status"]],
  [[...loop, agentBinaryPath, "status"]],
  [[...logs, ...buildJournalTimeFlags({ since: "2h", until: "1h" }), "--follow"]],
])("allowed: %j", (argv) => {
  expect(resolve(argv)).toEqual(argv);
});

test.each([
  [[agentBinaryPath, "history", "--values", "yes"]],
  [[agentBinaryPath, "status", "--anything"]],
  [[...loop, agentBinaryPath, "restart"]],
  [["etcdctl", "get", "--prefix", ""]],
  [[...journal, "--lines=10"]],
  [[...logs, "--unit=ssh.service"]],
  [[...logs, "--vacuum-time=1s"]],
  [[...logs, "+", "_COMM=sudo"]],
  [[]],
])("refused: %j", (argv) => {
  expect(resolve(argv)).toBeUndefined();
});

test.each(["", "bash", "true; id", "/usr/lib/openssh/sftp-server"])("refused: %j", (command) => {
  expect(resolveViewerCommand(command)).toBeUndefined();
});
