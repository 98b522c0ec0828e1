/** Tests what a viewer's forced command lets through. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { agentBinaryPath } from "../../../../components/contract/names/machinePaths.ts";
import { resolveViewerCommand } from "../../../../scripts/agent/commands/view.ts";
import {
  buildJournalTimeFlags,
  buildJournalUnitFlags,
} from "../../../../scripts/cli/commands/logs.ts";
import { encodeRemoteCommand } from "../../../../components/contract/api/agentWire.ts";

jest.mock("execa", () => ({ execa: () => undefined }));

const resolve = (argv: string[]) => resolveViewerCommand(encodeRemoteCommand(argv, { root: true }));
const journal = ["env", "SYSTEMD_COLORS=0", "journalctl", "--no-pager", "--output=short-iso"];
const logs = [...journal, "--lines=all", ...buildJournalUnitFlags()];
const loop = ["sh", "-c", 'while "$@" 2>&1 | tail -n 1; do sleep 2; done', "sh"];

test.each([
  [[agentBinaryPath, "status"]],
  [[...loop, agentBinaryPath, "status"]],
  [[...journal, "--unit=cloud-init-main.service", "--all"]],
  [[...journal, "--unit=cloud-final.service"]],
  [[...logs, ...buildJournalTimeFlags({ since: "2h", until: "1h" }), "--follow"]],
])("allowed: %j", (argv) => {
  expect(resolve(argv)?.slice(-argv.length)).toEqual(argv);
});

test("the logs lack etcd's debug lines, which have values, and keep journalctl's exit code", () => {
  const from = (program: string, text: string) =>
    `2026-12-28T08:56:09+00:00 m1 ${program}: ${text}`;
  const shown = [
    from("etcd[7]", '{"level":"warn","msg":"apply request took too long"}'),
    from("etcd-agent[8]", "waiting for a quorum"),
  ];
  const hidden = [
    from("etcd[7]", '{"level":"debug","msg":"applyEntryNormal","raftReq":"put:<value:\\"hush'),
    // journald splits a long line into several.
    from("etcd[7]", 'hush\\" > "}'),
  ];
  const folder = mkdtempSync(join(tmpdir(), "view-"));
  const print = (lines: string[], code: number): string => {
    const script = `#!/bin/sh\ncat << 'END'\n${lines.join("\n")}\nEND\nexit ${code}\n`;
    writeFileSync(join(folder, "journalctl"), script, { mode: 0o755 });
    const [program = "", file = "", ...args] = resolve([...journal, "--unit=etcd.service"]) ?? [];
    const filter = file.replace("/opt/etcd-cluster/agent", "scripts/machine");
    return execFileSync(program, [filter, ...args], {
      env: { PATH: `${folder}:/usr/bin:/bin` },
    }).toString();
  };
  try {
    expect(print([...hidden, ...shown], 0)).toBe(`${shown.join("\n")}\n`);
    expect(print(hidden, 0)).toBe("");
    expect(() => print(shown, 1)).toThrow("Command failed");
  } finally {
    rmSync(folder, { recursive: true });
  }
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
