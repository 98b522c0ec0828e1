/** Configures the service that apt's timer starts on the member's day of the week. */

import { agentBinaryPath } from "../../../../components/contract/names/machinePaths.ts";
import { writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";
import { runOrThrow } from "../os/process.ts";

/**
 * Skips the run while the approved desired state has a maintenance window. Otherwise `os-update`
 * installs the updates, because apt's script reports no failure. Updates go on under an older
 * agent too: the condition reads the desired state itself, and apt's script still runs last.
 */
const aptTimerDropIn = `[Service]
ExecCondition=/bin/sh -c '! grep -qs "maintenanceWindow.:{" "${paths.configs}/$$(cat ${paths.approved}).json"'
ExecStart=
ExecStart=-${agentBinaryPath} os-update
ExecStart=${paths.aptDaily} install
`;

export async function configureAptTimer(): Promise<void> {
  if (await writeFileDurably(paths.aptDropIn, aptTimerDropIn, { mode: 0o644 })) {
    await runOrThrow("systemctl", ["daemon-reload"]);
  }
}
