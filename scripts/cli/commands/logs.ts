/** `logs`: shows a member's systemd journal. */

import { UsageError } from "../terminal/errors.ts";
import { resolveMemberOrLeader } from "../status/leader.ts";
import { printProgress } from "../terminal/output.ts";
import { InvalidTimeError, parseTimeOption, parseTimeRangeOptions } from "../terminal/time.ts";
import { encodeRemoteCommand, journalArgv } from "../../../components/contract/api/agentWire.ts";
import { openCluster } from "../remote/openCluster.ts";

/** The systemd units in a member's journal, by the names that `--unit` takes. */
const systemdUnitsByAlias = new Map([
  ["etcd", "etcd.service"],
  ["agent", "agent-boot.service"],
  ["upkeep", "etcd-upkeep.service"],
  ["volume", "var-lib-etcd.mount"],
  ["boot", "cloud-final.service"],
  ["script", "boot-script.service"],
]);

/** Builds journalctl's `--unit` options from short or full unit names; the default is all units. */
export function buildJournalUnitFlags(list = [...systemdUnitsByAlias.keys()].join()): string[] {
  return list.split(",").map((typed) => {
    const name = typed.trim().toLowerCase();
    const unit =
      systemdUnitsByAlias.get(name) ??
      [...systemdUnitsByAlias.values()].find((each) => [name, `${name}.service`].includes(each));
    if (unit !== undefined) return `--unit=${unit}`;
    throw new UsageError(
      `--unit ${typed}: expected one of ${[...systemdUnitsByAlias.keys()].join(", ")}`,
    );
  });
}

export interface LogsCommandOptions {
  readonly lines: string;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  readonly unit?: string | undefined;
  readonly follow: boolean;
}

/** Builds journalctl's `--since` and `--until`. A `--since` in another form is passed on. */
export function buildJournalTimeFlags(
  given: Pick<LogsCommandOptions, "since" | "until">,
): string[] {
  if (given.since === undefined && given.until === undefined) return [];
  try {
    if (given.since !== undefined) parseTimeOption("--since", given.since);
  } catch (error) {
    if (error instanceof InvalidTimeError) throw error;
    printProgress(`--since ${given.since ?? ""} is passed to journalctl, whose time zone is UTC`);
    return [`--since=${given.since ?? ""}`, ...buildJournalTimeFlags({ until: given.until })];
  }
  const { since, until } = parseTimeRangeOptions(given);
  return [
    ...(since > 0 ? [`--since=@${since / 1000}`] : []),
    ...(until === undefined ? [] : [`--until=@${until / 1000}`]),
  ];
}

export async function runLogsCommand(member: string, values: LogsCommandOptions): Promise<number> {
  if (!/^([1-9]\d{0,6}|all)$/.test(values.lines)) {
    throw new UsageError(`--lines ${values.lines} is neither a number nor "all"`);
  }
  const period = buildJournalTimeFlags(values);
  const unitOptions = buildJournalUnitFlags(values.unit);
  const { stack, session } = await openCluster("viewer");
  const name = await resolveMemberOrLeader(session, stack, member);
  if (name !== member.toLowerCase()) printProgress(`${name} is the leader`);
  const command = [
    ...journalArgv,
    `--lines=${values.lines}`,
    ...unitOptions,
    ...period,
    ...(values.follow ? ["--follow"] : []),
  ];
  return session.interactive(name, encodeRemoteCommand(command, { root: true }), "printable");
}
