/** The handler of each agent command. A command's code is loaded only when it runs. */

import { paths } from "../adapters/os/paths.ts";
import { readFileSize } from "../adapters/os/files.ts";
import { scaleTimeoutSeconds } from "../../../components/contract/limits/dataTimeout.ts";
import {
  agentCommands,
  computeAgentTimeout,
  type AgentResponse,
  type AgentCommandName,
  type AgentCommandOptions,
  type MismatchedFieldPaths,
  type AgentCommandSpec,
} from "../../../components/contract/api/agentApi.ts";
import { retryWhileBooting } from "../adapters/aws/throttling.ts";
import { withTimeout } from "../adapters/os/timeout.ts";
import type { RestoreCutoff } from "../decisions/facts.ts";
import { parseCommandOptions, UsageError } from "./options.ts";

/** Added to a command's own deadline, to catch a call that hangs. */
const timeoutGraceSeconds = 15;

/** The exit code of a child agent process, which has already printed its own output. */
export class ChildExitCode {
  readonly code: number;

  constructor(code: number) {
    this.code = code;
  }
}

/** Retries, because the machine may still be booting or the bucket may be slow to answer. */
async function delegateToDesiredAgent(config: string, limit: number): Promise<number | undefined> {
  const { loadMachineIdentity } = await import("../adapters/machine/desiredState.ts");
  const { rerunWithDesiredAgent } = await import("../adapters/machine/selfUpdate.ts");
  return retryWhileBooting(limit, async () =>
    rerunWithDesiredAgent(await loadMachineIdentity(), config),
  );
}

/** Runs a command with the arguments after its name. */
type CommandHandler = (args: readonly string[]) => Promise<unknown>;

/**
 * A handler, unless the answer lacks a field that the contract declares; then the compiler's
 * message names the field.
 */
type TypeCheckedHandler<Name extends AgentCommandName, Answer> =
  unknown extends AgentResponse<Name>
    ? CommandHandler
    : [MismatchedFieldPaths<Answer, AgentResponse<Name>>] extends [never]
      ? CommandHandler
      : { readonly mismatches: MismatchedFieldPaths<Answer, AgentResponse<Name>> };

/** Builds a handler that parses a command's options and runs it within its time limit. */
function defineHandler<Name extends AgentCommandName, Answer>(
  name: Name,
  run: (options: AgentCommandOptions<Name>) => Promise<Answer>,
): TypeCheckedHandler<Name, Answer> {
  const checked: CommandHandler = async (args) => {
    const options = parseCommandOptions(name, args);
    const spec: AgentCommandSpec = agentCommands[name];
    // Commands such as `status` must not touch a volume that may hang before their limit runs.
    const dbBytes = spec.dataPasses === undefined ? 0 : await readFileSize(paths.database);
    const limit = computeAgentTimeout(spec, options, dbBytes);
    return limit === undefined ? run(options) : withTimeout(limit, name, run(options));
  };
  return checked as TypeCheckedHandler<Name, Answer>;
}

function defineRolloutHandler(name: "repair" | "converge" | "bootstrap"): CommandHandler {
  return defineHandler(name, async ({ config, "timeout-seconds": seconds }) => {
    const limit = Number(seconds);
    const code = await withTimeout(
      limit + 2 * timeoutGraceSeconds,
      name,
      delegateToDesiredAgent(config, limit),
    );
    if (code !== undefined) return new ChildExitCode(code);
    const { updateMember } = await import("../rollout/updateMember.ts");
    return withTimeout(limit + timeoutGraceSeconds, name, updateMember(name, config, limit));
  });
}

/** Parses where a point-in-time restore ends; undefined if a whole copy is restored. */
function parseLogCutoff(options: AgentCommandOptions<"prepare">): RestoreCutoff | undefined {
  const { copy, "up-to": upTo, revision } = options;
  if (upTo === undefined && revision === undefined) return undefined;
  if (upTo === undefined || revision === undefined || copy === undefined) {
    throw new UsageError("--up-to and --revision belong together, with --copy");
  }
  return { index: Number(upTo), revision: Number(revision) };
}

export const commandHandlers: Readonly<Record<AgentCommandName, CommandHandler>> = {
  repair: defineRolloutHandler("repair"),
  converge: defineRolloutHandler("converge"),
  bootstrap: defineRolloutHandler("bootstrap"),
  preload: defineHandler("preload", async () =>
    (await import("../rollout/preloadMembers.ts")).preloadMembers(),
  ),
  verify: defineHandler("verify", async (options) => {
    const limit = Number(options["timeout-seconds"]);
    const { verifyMember } = await import("../rollout/verify.ts");
    const { requireConfiguredAccess } = await import("../member/accessTasks.ts");
    return verifyMember(limit, requireConfiguredAccess, options.hashes);
  }),
  replace: defineHandler("replace", async (options) => {
    const limit = Number(options["timeout-seconds"]);
    const { replaceThisMachine } = await import("../rollout/updateMember.ts");
    return replaceThisMachine(limit);
  }),
  restart: defineHandler("restart", async () => {
    const { restartMember } = await import("../rollout/operatorRequests.ts");
    return restartMember();
  }),
  "move-leader": defineHandler("move-leader", async () => {
    const { takeLeadership } = await import("../rollout/operatorRequests.ts");
    return takeLeadership();
  }),
  resize: defineHandler("resize", async (options) => {
    const limit = scaleTimeoutSeconds(
      Number(options["timeout-seconds"]),
      await readFileSize(paths.database),
      agentCommands.resize.dataPasses,
    );
    const { parseDesiredMembers, resizeCluster } = await import("../rollout/resize.ts");
    return resizeCluster(parseDesiredMembers(options.members), limit);
  }),
  restore: defineHandler("restore", async (options) => {
    const limit = Number(options["timeout-seconds"] ?? 120);
    const { runOperatorRestore } = await import("./restore.ts");
    return runOperatorRestore({
      copy: options.copy,
      confirm: options.confirm,
      fenced: options.fenced?.split(",") ?? [],
      timeoutSeconds: limit,
    });
  }),
  survey: defineHandler("survey", async () => {
    const { surveyCluster } = await import("./switch.ts");
    return surveyCluster();
  }),
  prepare: defineHandler("prepare", async (options) => {
    const { copy, uid, listing } = options;
    const cut = parseLogCutoff(options);
    const again = options.again === "yes";
    const { prepareRestoreSource } = await import("./prepare.ts");
    if (uid !== undefined && listing !== undefined && copy !== undefined && cut !== undefined) {
      return prepareRestoreSource({ uid, listing, copy, cut, again });
    }
    if (listing !== undefined || (uid !== undefined && cut !== undefined)) {
      throw new UsageError("--listing belongs together with --uid and --up-to");
    }
    if (uid !== undefined) {
      return prepareRestoreSource({ uid, key: copy, again });
    }
    if (copy === undefined) throw new UsageError("--copy or --uid is missing");
    return prepareRestoreSource({ copy, cut, again });
  }),
  "cut-log": defineHandler("cut-log", async ({ upload }) => {
    const { cutLogAtBadEntry } = await import("./cutLog.ts");
    return cutLogAtBadEntry(upload === "yes");
  }),
  "move-in": defineHandler("move-in", async ({ file, above }) => {
    if ((file === undefined) === (above === undefined)) {
      throw new UsageError("one of --file and --above is needed");
    }
    const { prepareMigrationSource } = await import("./moveIn.ts");
    const request = file === undefined ? { above: Number(above) } : { file };
    return prepareMigrationSource(request);
  }),
  "request-restore": defineHandler("request-restore", async ({ generation, token }) => {
    const { holdRestoreRequest } = await import("./switch.ts");
    return holdRestoreRequest(Number(generation), token);
  }),
  stage: defineHandler("stage", async (options) => {
    const { stageRestoreSource } = await import("./switch.ts");
    const { noteServingBeforeRestore } = await import("../recovery/restoreEvidence.ts");
    const answer = await stageRestoreSource(options.key, options.sha256);
    await noteServingBeforeRestore(options.key);
    return answer;
  }),
  switch: defineHandler("switch", async ({ token, source, fenced, ...options }) => {
    const { switchGeneration } = await import("./switch.ts");
    const timeoutSeconds = Number(options["timeout-seconds"]);
    const unchangedSince = options["unchanged-since"];
    const request = {
      token,
      source,
      fenced: fenced?.split(",") ?? [],
      timeoutSeconds,
      unchangedSince,
    };
    return switchGeneration(request);
  }),
  moment: defineHandler("moment", async (options) => {
    const { parseRestorePointRequest, runRestorePointCommand } = await import("./history.ts");
    return runRestorePointCommand(parseRestorePointRequest(options));
  }),
  "imported-moment": defineHandler("imported-moment", async ({ uid, listing, ...options }) => {
    const { parseRestorePointRequest } = await import("./history.ts");
    const { runImportedPointCommand } = await import("./import.ts");
    return runImportedPointCommand({ uid, listing }, parseRestorePointRequest(options));
  }),
  history: defineHandler("history", async (options) => {
    const { parseHistoryRequest, runHistoryCommand } = await import("./history.ts");
    return runHistoryCommand(parseHistoryRequest(options));
  }),
  keys: defineHandler("keys", async (options) => {
    const { parsePastKeysRequest, runKeysCommand } = await import("./history.ts");
    return runKeysCommand(parsePastKeysRequest(options));
  }),
  usage: defineHandler("usage", async ({ prefix = "", depth }) => {
    const { runUsageCommand } = await import("./usage.ts");
    return runUsageCommand(prefix, Number(depth));
  }),
  import: defineHandler("import", async ({ uid, key }) => {
    const { importAsBackup } = await import("./import.ts");
    return importAsBackup(uid, key);
  }),
  status: defineHandler("status", async () => {
    const { collectStatusWithoutAgent } = await import("./status.ts");
    return collectStatusWithoutAgent();
  }),
  backup: defineHandler("backup", async ({ reason }) => {
    const { takeBackup } = await import("../backup/take.ts");
    const { loadMachineIdentity } = await import("../adapters/machine/desiredState.ts");
    return takeBackup(await loadMachineIdentity(), reason);
  }),
  logins: defineHandler("logins", async () => {
    const { syncLogins } = await import("../adapters/machine/logins.ts");
    const { loadMachineIdentity } = await import("../adapters/machine/desiredState.ts");
    const logins = await retryWhileBooting(60, async () =>
      syncLogins(await loadMachineIdentity(), "always"),
    );
    if (logins === undefined) {
      throw new Error("the bucket has no list of logins: run `pulumi up --refresh`");
    }
    return { logins: Object.keys(logins.operators) };
  }),
  reboot: defineHandler("reboot", async () => {
    const { rebootIfAllowed } = await import("../rollout/reboot.ts");
    return rebootIfAllowed();
  }),
  "os-update": defineHandler("os-update", async () => {
    const { updateOsIfAllowed } = await import("../rollout/osUpdate.ts");
    return updateOsIfAllowed();
  }),
  look: defineHandler("look", async () => {
    const { checkUpkeepDue } = await import("../upkeep/tasks.ts");
    const { loadMachineIdentity } = await import("../adapters/machine/desiredState.ts");
    return { due: await loadMachineIdentity().then(checkUpkeepDue) };
  }),
  "check-successor": defineHandler("check-successor", async () => {
    const { runCheckSuccessorCommand } = await import("./checkSuccessor.ts");
    const { loadMachineIdentity } = await import("../adapters/machine/desiredState.ts");
    return runCheckSuccessorCommand(await loadMachineIdentity());
  }),
  "upload-logs": defineHandler("upload-logs", async () => {
    const { uploadNewLines } = await import("../adapters/machine/logUpload.ts");
    const { loadMachineIdentity } = await import("../adapters/machine/desiredState.ts");
    // The journal is read twice, and the last third of the time is for S3.
    const readTimeoutMs = (1000 * agentCommands["upload-logs"].timeoutSeconds) / 3;
    return uploadNewLines(await loadMachineIdentity(), readTimeoutMs);
  }),
  "early-source": defineHandler("early-source", async () => {
    const { runEarlySourceCommand } = await import("./earlySource.ts");
    return runEarlySourceCommand();
  }),
  upkeep: defineHandler("upkeep", async () => {
    const { runUpkeep } = await import("../upkeep/tasks.ts");
    return runUpkeep();
  }),
};
