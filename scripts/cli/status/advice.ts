/** Summarizes a cluster's diagnosis, and suggests the next commands to run. */

import { isOnlyMovedOut } from "../../../components/contract/api/moveAlarm.ts";
import { formatCliCommand, formatPulumiCommand } from "../stack/suggestedCommands.ts";
import { formatAwsCommand } from "../aws/credentials.ts";
import { getTargetCluster } from "../stack/target.ts";
import { countDaysUntilExpiry } from "./certificates.ts";
import {
  isEtcdStopped,
  type MemberCondition,
  type ClusterDiagnosis,
  type ClusterStatusFacts,
  type MemberDiagnosis,
  type ClusterHealthVerdict,
  type ClusterWarning,
} from "./diagnosis.ts";
import { agentWaitLabels } from "./memberConditions.ts";

/** A command to suggest to the operator, and the reason for it. */
export interface SuggestedCommand {
  readonly command: string;
  readonly why: string;
  /** The operator only has to wait: the command just shows the progress. */
  readonly isWait?: true;
}

const suggestCommand = (words: string, why: string): SuggestedCommand => ({
  command: formatCliCommand(...words.split(" ")),
  why,
});

const suggestWaiting = (what: string): SuggestedCommand => ({
  ...suggestCommand("status --watch", `wait: ${what}`),
  isWait: true,
});

const suggestCertificateRenewal = (): SuggestedCommand => ({
  command: formatPulumiCommand("up"),
  why: "renews certificates",
});

const suggestMemoryRunbook = (): SuggestedCommand =>
  suggestCommand("runbook out-of-memory", "how to get more memory, and keep the data");

const suggestCrashRunbook = (): SuggestedCommand =>
  suggestCommand("runbook etcd-keeps-crashing", "the way back for each cause");

/** `status` suggests a renewal when a certificate expires within this many days. */
const certificateWarningDays = 10;

/** @param boot the last line of boot.sh, which reports a failed download as `KEY: STATUS` */
function suggestBootCommands(member: string, boot = ""): SuggestedCommand[] {
  const [, key, status] = /^((?:artifacts|config)\/\S+): (403|404)$/.exec(boot) ?? [];
  if (key === undefined) return [suggestWaiting("its machine is starting")];
  const runbook = suggestCommand("runbook a-boot-object-is-gone", "if it stays unreadable");
  if (status === "403") return [runbook];
  const why = "writes the missing object";
  if (key !== `config/${member}/approved`)
    return [{ command: formatPulumiCommand("up", "--refresh"), why }, runbook];
  const url = `s3://${getTargetCluster().bucket ?? "BUCKET"}/${key}`;
  return [{ command: `printf 'wanted\\n' | ${formatAwsCommand("s3", "cp", "-", url)}`, why }];
}

function suggestMemberCommands({ cause, row, isDispensable }: MemberDiagnosis): SuggestedCommand[] {
  const { name } = row;
  if (row.deletedResource !== undefined) {
    const why =
      row.deletedResource === "group"
        ? "creates it again, without a fence: finish an eviction or a restore first"
        : "creates again what was deleted";
    return [
      { command: formatPulumiCommand("up", "--refresh"), why },
      suggestCommand("runbook something-was-deleted", "what to check first, and what follows"),
    ];
  }
  const logs = suggestCommand(`logs ${name}`, "what its agent and etcd have logged");
  const replace = isDispensable
    ? [suggestCommand(`replace ${name}`, "if it stays so: a new machine")]
    : [];
  const restart = suggestCommand(`restart ${name}`, "restarts its etcd, which loses no data");
  const downRunbook = suggestCommand("runbook member-down", "if it stays away");
  const waitsRunbook = suggestCommand("runbook waits-and-what-ends-them", "what ends each wait");
  const hangRunbook = suggestCommand(
    "runbook volume-hangs",
    "when to wait, and when to give a volume up",
  );
  const withoutSsh = [
    suggestCommand("events", "what the members have reported"),
    suggestCommand("status --operator NAME", "asks the members by SSH, with your own key"),
  ];
  const byWait = {
    itself: [suggestWaiting("this ends by itself"), waitsRunbook],
    restore: [
      suggestCommand("restore", "shows the plan, and asks before it changes anything"),
      logs,
    ],
    runbook: [waitsRunbook, logs],
  };
  const steps: Readonly<Record<MemberCondition, SuggestedCommand[]>> = {
    corrupt: isOnlyMovedOut(row.health)
      ? [suggestCommand("etcdctl -- alarm disarm", "only to move back: lets clients write here")]
      : [suggestCommand("runbook corrupt", "how to repair it")],
    databaseFull: [
      suggestCommand("runbook no-space", "what the agents try first, and how to make room"),
    ],
    fenced: [suggestCommand(`unfence ${name}`, "gives it a machine again")],
    noMachine: [
      suggestWaiting("Auto Scaling keeps trying to launch one"),
      suggestCommand("runbook no-machine-starts", "the remedy for each message of AWS"),
    ].slice(row.isLaunchSuspended === true ? 1 : 0),
    volumeHangs: isDispensable
      ? [suggestWaiting("the others serve, and its agent handles the volume"), hangRunbook]
      : [
          hangRunbook,
          suggestCommand("replace-volume", "shows what giving them up would lose, and asks"),
        ],
    certificateExpired: [suggestCertificateRenewal()],
    diskFull: [suggestCommand("runbook a-volume-is-full", "how to make room"), logs],
    refuses: [suggestCommand("runbook what-a-refusal-needs", "the remedy for each reason")],
    outOfMemory: [suggestMemoryRunbook()],
    badEntry: [suggestCrashRunbook()],
    crashing: [suggestCrashRunbook(), logs],
    frozen: [restart, ...replace],
    connectionLimit: [
      suggestCommand("runbook too-many-connections", "how to find and stop the client that leaks"),
    ],
    clientsBlocked: [
      suggestWaiting("it admits clients as soon as etcd enforces access control"),
      suggestCommand("runbook clients-are-blocked", "if that takes more than a minute"),
    ],
    defragmenting: [suggestWaiting("it answers again when it has finished")],
    booting: suggestBootCommands(name, row.boot),
    noSsh:
      row.loginProblem !== undefined
        ? [suggestCommand("runbook without-ssh", row.loginProblem)]
        : [
            suggestWaiting("a dead machine is replaced, and a cut-off one rejoins"),
            ...replace,
            downRunbook,
          ],
    agentSlow: [logs, ...replace],
    agentFails: [logs, ...replace],
    waiting: byWait[agentWaitLabels.get(row.agent?.wait ?? "")?.[1] ?? "runbook"],
    etcdDown:
      row.etcdFailure === undefined
        ? [logs, ...replace, downRunbook]
        : [
            logs,
            suggestCommand(
              `replace ${name}`,
              "a new machine installs etcd again, and keeps the data",
            ),
          ],
    starting: [suggestWaiting("this ends by itself"), logs, downRunbook],
    catchingUp: [suggestWaiting("this ends by itself"), logs],
    cutOff: [suggestWaiting("it rejoins when the network is back"), logs, ...replace, downRunbook],
    noQuorum: [suggestCommand("runbook no-leader", "what brings a quorum back"), logs],
    noMetrics: withoutSsh,
    unknown: row.contact === "metrics" ? withoutSsh : [logs],
    unhealthy: withoutSsh,
    healthy: [],
  };
  return steps[cause];
}

function suggestWarningFix(warning: ClusterWarning): {
  readonly words: string;
  readonly next: SuggestedCommand;
} {
  switch (warning.kind) {
    case "certificateExpired":
      return {
        words: `the certificate ${warning.name} has expired`,
        next: suggestCertificateRenewal(),
      };
    case "membersUnexpected":
      return {
        words: "etcd has a member that is not in the stack",
        next: suggestCommand("runbook members-unexpected", "how to remove it, or finish a resize"),
      };
    case "crashing":
      return { words: `etcd keeps crashing on ${warning.member}`, next: suggestCrashRunbook() };
    case "agentStopped":
      return {
        words: `the agent of ${warning.member} is stopped`,
        next: suggestCommand(
          `ssh ${warning.member} -- sudo systemctl start agent-boot`,
          "starts its agent",
        ),
      };
    case "rootDiskFull":
      return {
        words: `the root disk of ${warning.member} is full`,
        next: suggestCommand("runbook the-root-disk-is-full", "how to make room"),
      };
    case "cannotLaunch":
      return {
        words: `${warning.members.join(", ")} could not be replaced`,
        next: suggestCommand(
          "runbook a-member-could-not-be-replaced",
          "how to let machines launch again",
        ),
      };
    case "drillFailed":
      return {
        words: "its last restore drill failed",
        next: suggestCommand("runbook drill-failed", "how to get a usable backup"),
      };
    case "upkeepFailed":
      return {
        words: `${warning.task} failed on ${warning.member}`,
        next: suggestCommand("status --verbose", "why it failed"),
      };
  }
}

/** Lists the commands to suggest, the most useful first. */
export function listSuggestedCommands(
  diagnosis: ClusterDiagnosis,
  findings: ClusterStatusFacts,
  now = Date.now(),
): SuggestedCommand[] {
  const { verdict, members, sick, warnings } = diagnosis;
  const { alarms, expiry } = findings;
  // Omit alarms while a member is unhealthy, because most of them would only repeat that.
  const raised = sick.length === 0 ? (alarms?.raised ?? []) : [];
  // A machine without memory may not answer, and then only the alarm shows the cause.
  const isMemorySuspect =
    sick.some(({ row }) => row.contact !== "answers") &&
    (alarms?.raised ?? []).some(({ runbook }) => runbook === "memory-low");
  // A recovery needs every member's report, which one that gets no machine will never make.
  const isRecoveryStuck =
    verdict === "down" &&
    sick.some(
      ({ cause, row }) =>
        cause === "fenced" ||
        (cause === "noMachine" &&
          (row.isLaunchSuspended === true || row.name in (findings.launchBlockers ?? {}))),
    );
  const hasBadEntry = sick.some(({ cause }) => cause === "badEntry");
  const isOwnCause = ({ cause }: MemberDiagnosis): boolean =>
    !hasBadEntry || !["noQuorum", "starting", "etcdDown"].includes(cause);
  const steps = [
    ...(verdict === "split"
      ? [suggestCommand("runbook cluster-id-mismatch", "stop the clients first")]
      : []),
    ...(isMemorySuspect ? [suggestMemoryRunbook()] : []),
    ...(members.every(({ cause, row }) => cause === "noSsh" && row.deletedResource === undefined)
      ? [
          suggestCommand("alarms", "what CloudWatch knows"),
          suggestCommand(
            "runbook without-ssh",
            members.find(({ row }) => row.loginProblem)?.row.loginProblem ??
              "if your address has changed, or the bastion is down",
          ),
        ]
      : sick.filter(isOwnCause).flatMap(suggestMemberCommands)),
    ...warnings.map((each) => suggestWarningFix(each).next),
    ...(isRecoveryStuck
      ? [suggestCommand("restore", "if members are gone for good: shows the plan, and asks")]
      : []),
    ...raised.map(({ runbook }) =>
      suggestCommand(
        runbook === undefined ? "alarms" : `runbook ${runbook}`,
        "what to do about the alarm",
      ),
    ),
    ...(expiry !== undefined && countDaysUntilExpiry(expiry, now) < certificateWarningDays
      ? [suggestCertificateRenewal()]
      : []),
  ];
  return steps.filter(
    ({ command }, at) => steps.findIndex((each) => each.command === command) === at,
  );
}

function explainOutage(members: readonly MemberDiagnosis[]): string {
  const causes = members.map(({ cause }) => cause);
  if (causes.includes("badEntry")) return "etcd crashes on an entry of its log";
  if (causes.includes("crashing")) return "etcd keeps crashing";
  return causes.every((cause) => cause === "etcdDown") ||
    members.every(({ cause, row }) => cause !== "waiting" && isEtcdStopped(row))
    ? "etcd does not run"
    : "it has no quorum";
}

/** Summarizes the cluster's health in one sentence that begins with its name. */
export function summarizeClusterHealth(
  cluster: string,
  diagnosis: ClusterDiagnosis,
  { alarms }: ClusterStatusFacts,
): string {
  const { verdict, members, sick, warnings } = diagnosis;
  const be = ({ length }: readonly unknown[]): string => (length === 1 ? "is" : "are");
  const count = `${members.length} of ${members.length} members ${be(members)} up`;
  const raised = (alarms?.raised ?? []).map(({ name }) => name);
  const alarm =
    raised.length === 1 ? `the alarm ${raised.join()} is` : `${raised.length} alarms are`;
  const but =
    warnings.map(suggestWarningFix)[0]?.words ?? (raised.length > 0 ? `${alarm} raised` : "");
  const who = members.filter((each) => sick.includes(each)).map(({ row }) => row.name);
  const areAll = (wanted: MemberCondition): boolean =>
    members.every(({ cause }) => cause === wanted);
  const silence = areAll("noMetrics")
    ? "sends no metrics"
    : members.some(({ cause, row }) => cause === "unknown" || row.ageMs !== undefined)
      ? "reports too little"
      : "has no agent that answers";
  const words: Readonly<Record<ClusterHealthVerdict, string>> = {
    healthy: but === "" ? `is healthy: ${count}` : `serves (${count}), but ${but}`,
    degraded: sick.every(({ cause }) => cause === "connectionLimit")
      ? `serves, but ${who.join(", ")} ${who.length === 1 ? "accepts" : "accept"} no new connection`
      : `serves, but ${who.join(", ")} ${be(who)} not healthy`,
    databaseFull: "accepts no writes: its database is full",
    corrupt: sick.every(({ cause, row }) => cause !== "corrupt" || isOnlyMovedOut(row.health))
      ? "accepts no writes: `migrate out` has moved its keys to another etcd"
      : "accepts no writes: etcd has raised its CORRUPT alarm",
    clientsBlocked: "blocks all clients until etcd enforces access control",
    split: "has members in different etcd clusters",
    down: `is down: ${explainOutage(members)}`,
    maybeDown: "may be down: no member that answers has a quorum",
    unknown: `${areAll("noSsh") ? "cannot be reached by SSH" : silence}, so it is not known whether it serves`,
  };
  return `${cluster} ${words[verdict]}.`;
}
