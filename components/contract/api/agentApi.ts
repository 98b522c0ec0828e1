/**
 * The agent's commands, options and response schemas, shared by the agent, the components and the
 * CLI.
 */

import { z } from "zod";

import {
  etcdDataPasses,
  maxQuotaBytes,
  memberRestorePasses,
  scaleTimeoutSeconds,
} from "../limits/dataTimeout.ts";
import * as answers from "./agentResponses.ts";
import { memberNamePattern } from "../names/memberName.ts";
import { keysResponseSchema } from "./pastKeys.ts";
import { usageResponseSchema } from "./usage.ts";
import { unhealthyDetectionSeconds } from "../limits/balancerCheck.ts";

const secondsPattern = /^[1-9][0-9]{0,4}$/;

/** Matches a raft index, a revision, or a time in milliseconds. */
const positiveIntegerPattern = /^[1-9][0-9]{0,14}$/;

const backupKeyPattern = /^[A-Za-z0-9/.-]{1,300}$/;

/** Matches `<member>=<address>=<volume id>`, for example `m1=10.42.0.4=vol-0123abcd`. */
const memberSpecPattern = `${memberNamePattern}=[0-9.]{7,15}=vol-[0-9a-f]{8,17}`;

/** Matches the reason for a backup, which is stored with the backup for operators. */
export const backupReasonPattern = /^[A-Za-z0-9][A-Za-z0-9-]{0,31}$/;

const memberListPattern = new RegExp(`^${memberNamePattern}(,${memberNamePattern})*$`);

const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

const sha256Pattern = /^[0-9a-f]{64}$/;

/** One row of `agentCommands`. */
export interface AgentCommandSpec {
  readonly required?: Readonly<Record<string, RegExp>>;
  readonly optional?: Readonly<Record<string, RegExp>>;
  /** Absent if callers check only the exit code. */
  readonly answer?: z.ZodType<object>;
  /** The time limit, on top of `--timeout-seconds`. Absent if the handler sets its own. */
  readonly timeoutSeconds?: number;
  /** The time limit grows by this many passes over the member's database. */
  readonly dataPasses?: number;
  /** `low` runs the command under resource limits, so that it does not disturb etcd. */
  readonly priority?: "low";
  /** No caller retries the command, so it waits out S3's throttling itself. */
  readonly retriesS3?: true;
  /** The command reads clients' keys: it needs a small heap, and its answer is passed on as it is. */
  readonly readsKeys?: true;
  /** The operator sees the command's messages, which name damaged parts of the log archive. */
  readonly showsMessages?: true;
  /** `viewer` lets viewers run the command, without options. Otherwise it needs an admin. */
  readonly role?: "viewer";
  /** Shown as progress, if the command's name would mean nothing to an operator. */
  readonly label?: string;
}

const timeoutOption = { "timeout-seconds": secondsPattern };

/** An agent that does not know `key` refuses the command, and so never takes it for a prefix. */
const keySelectionOptions = { prefix: /^/, key: /^[^]/ };

const restorePointOptions = {
  "before-revision": positiveIntegerPattern,
  at: positiveIntegerPattern,
};

const rolloutCommandSpec = {
  required: { config: sha256Pattern, ...timeoutOption },
  retriesS3: true,
} as const;

/**
 * The limit is long enough to replay several hours of the log archive more than once, on the largest
 * database: the member's own says nothing about the size of a copy in the bucket.
 */
const replayCommandSpec = {
  // Preparing a source takes the steps of a member's restore, two checks and an upload.
  timeoutSeconds: scaleTimeoutSeconds(
    3500,
    maxQuotaBytes,
    memberRestorePasses + 2 * etcdDataPasses.check + 1,
  ),
  priority: "low",
  retriesS3: true,
  showsMessages: true,
} as const;

/** Long enough to copy the largest database. */
const copyTimeoutSeconds = 1800;

/**
 * All agent commands except `boot`, which never exits, and `view`, a viewer's forced command.
 * Every option takes a value that must match its pattern.
 */
export const agentCommands = {
  repair: rolloutCommandSpec,
  converge: rolloutCommandSpec,
  bootstrap: rolloutCommandSpec,
  preload: { timeoutSeconds: 200 },
  // Once the cluster is healthy, hashing follows deadlines of its own, which grow with the data.
  verify: {
    timeoutSeconds: 3600,
    dataPasses: 2 * 7,
    required: timeoutOption,
    optional: { hashes: /^(no|fresh)$/ },
    answer: answers.verifyResponseSchema,
  },
  replace: {
    // A member that gets its turn at the last moment still has to leave the load balancer.
    timeoutSeconds: unhealthyDetectionSeconds + 15,
    retriesS3: true,
    required: timeoutOption,
    answer: answers.replaceResponseSchema,
  },
  restart: {
    timeoutSeconds: 240,
    dataPasses: etcdDataPasses.start,
    answer: answers.restartResponseSchema,
  },
  "move-leader": { timeoutSeconds: 60, answer: answers.moveLeaderResponseSchema },
  resize: {
    timeoutSeconds: 15,
    // A backup, and up to six members that receive and load the data.
    dataPasses: 6 + 6 * etcdDataPasses.start,
    retriesS3: true,
    required: {
      members: new RegExp(`^${memberSpecPattern}(,${memberSpecPattern}){0,6}$`),
      ...timeoutOption,
    },
  },
  restore: {
    timeoutSeconds: replayCommandSpec.timeoutSeconds,
    showsMessages: true,
    retriesS3: true,
    optional: {
      copy: backupKeyPattern,
      confirm: /^[a-z][a-z0-9-]{0,23}$/,
      fenced: memberListPattern,
      ...timeoutOption,
    },
    answer: answers.restoreResponseSchema,
  },
  survey: {
    // Longer than the wait for S3, so that the operator gets S3's error and not a timeout.
    timeoutSeconds: 40,
    label: "checking its data",
    retriesS3: true,
    answer: answers.surveyResponseSchema,
  },
  prepare: {
    ...replayCommandSpec,
    label: "preparing the data",
    optional: {
      copy: backupKeyPattern,
      "up-to": positiveIntegerPattern,
      revision: positiveIntegerPattern,
      uid: uuidPattern,
      // An agent that would ignore `up-to` beside `uid` does not know this option, and so refuses.
      listing: sha256Pattern,
      again: /^yes$/,
    },
    answer: answers.prepareResponseSchema,
  },
  "cut-log": {
    timeoutSeconds: replayCommandSpec.timeoutSeconds,
    showsMessages: true,
    retriesS3: true,
    label: "searching its log for the entry that crashes etcd",
    optional: { upload: /^yes$/ },
    answer: answers.cutLogResponseSchema,
  },
  "move-in": {
    ...replayCommandSpec,
    label: "preparing the data",
    optional: { file: sha256Pattern, above: positiveIntegerPattern },
    answer: answers.moveInResponseSchema,
  },
  "request-restore": {
    retriesS3: true,
    required: { generation: positiveIntegerPattern, token: uuidPattern },
  },
  stage: {
    timeoutSeconds: copyTimeoutSeconds,
    label: "fetching the data",
    retriesS3: true,
    required: { key: /^control\/sources\/[0-9a-f]{64}$/, sha256: sha256Pattern },
  },
  switch: {
    timeoutSeconds: 60,
    label: "stopping for the restore",
    retriesS3: true,
    required: { token: uuidPattern, ...timeoutOption },
    optional: {
      source: sha256Pattern,
      fenced: memberListPattern,
      "unchanged-since": positiveIntegerPattern,
    },
    answer: answers.switchResponseSchema,
  },
  moment: {
    ...replayCommandSpec,
    readsKeys: true,
    label: "searching the log archive",
    optional: restorePointOptions,
    answer: answers.restorePointResponseSchema,
  },
  "imported-moment": {
    ...replayCommandSpec,
    readsKeys: true,
    label: "searching the other cluster's log",
    required: { uid: uuidPattern, listing: sha256Pattern },
    optional: restorePointOptions,
    answer: answers.importedPointResponseSchema,
  },
  history: {
    ...replayCommandSpec,
    readsKeys: true,
    optional: {
      ...keySelectionOptions,
      // The command of 0.5.0 sends this beside `since`, which takes precedence.
      "since-seconds": positiveIntegerPattern,
      values: /^yes$/,
      since: positiveIntegerPattern,
      until: positiveIntegerPattern,
      encoding: /^base64$/,
    },
    answer: answers.historyResponseSchema,
  },
  keys: {
    ...replayCommandSpec,
    readsKeys: true,
    label: "reading the past keys",
    optional: {
      ...keySelectionOptions,
      "before-revision": positiveIntegerPattern,
      at: positiveIntegerPattern,
      plan: /^yes$/,
    },
    answer: keysResponseSchema,
  },
  usage: {
    ...replayCommandSpec,
    readsKeys: true,
    timeoutSeconds: copyTimeoutSeconds,
    dataPasses: 2,
    required: { depth: /^\d$/ },
    optional: { prefix: /^/ },
    answer: usageResponseSchema,
  },
  import: {
    ...replayCommandSpec,
    required: { uid: uuidPattern },
    optional: { key: backupKeyPattern },
    answer: answers.importResponseSchema,
  },
  status: { timeoutSeconds: 15, role: "viewer", answer: answers.statusResponseSchema },
  backup: {
    timeoutSeconds: copyTimeoutSeconds,
    // It may have to wait for another backup.
    dataPasses: 2 * 6,
    retriesS3: true,
    required: { reason: backupReasonPattern },
    answer: answers.backupResponseSchema,
  },
  logins: {},
  reboot: { timeoutSeconds: 180 },
  // The limit is the longest that apt may keep the other members waiting for the update lock.
  "os-update": { timeoutSeconds: 900 },
  look: { timeoutSeconds: 60 },
  "check-successor": { timeoutSeconds: 120 },
  // A shutdown waits this long for an S3 that does not answer.
  "upload-logs": { timeoutSeconds: 6 },
  "early-source": { timeoutSeconds: replayCommandSpec.timeoutSeconds, retriesS3: true },
  // One run may take a backup, defragment, and drill the backup and the log.
  upkeep: { timeoutSeconds: 3500, dataPasses: 30 },
} as const satisfies Record<string, AgentCommandSpec>;

type AgentCommandSpecs = typeof agentCommands;

/** Prefix of the stderr lines in which an agent command reports progress. */
export const progressLinePrefix = "progress: ";

export type AgentCommandName = keyof AgentCommandSpecs;

/** A command's row, in which `required` and `optional` always exist. */
type OptionRules<Name extends AgentCommandName> = AgentCommandSpecs[Name] & {
  required: unknown;
  optional: unknown;
};

export type AgentCommandOptions<Name extends AgentCommandName, Value = string> = {
  readonly [Option in keyof OptionRules<Name>["required"]]: Value;
} & { readonly [Option in keyof OptionRules<Name>["optional"]]?: Value | undefined };

export type AgentResponse<Name extends AgentCommandName> = AgentCommandSpecs[Name] extends {
  answer: infer Schema;
}
  ? z.infer<Schema>
  : unknown;

/** A command's row; undefined if there is no such command. */
export const findAgentCommand = (name: string): AgentCommandSpec | undefined =>
  new Map<string, AgentCommandSpec>(Object.entries(agentCommands)).get(name);

/** The seconds after which the agent gives a command up; undefined if its handler decides. */
export function computeAgentTimeout(
  { timeoutSeconds, dataPasses = 0 }: AgentCommandSpec,
  options: object,
  dbBytes: number = maxQuotaBytes,
): number | undefined {
  const own = "timeout-seconds" in options ? Number(options["timeout-seconds"] ?? 0) : 0;
  return timeoutSeconds === undefined
    ? undefined
    : scaleTimeoutSeconds(timeoutSeconds + own, dbBytes, dataPasses);
}

/** Builds the argv for `etcd-agent` from a command and its options. */
export function buildAgentArgv<Name extends AgentCommandName>(
  name: Name,
  options: AgentCommandOptions<Name, string | number>,
): string[] {
  const given = Object.entries<string | number | undefined>(options);
  return [
    name,
    ...given.flatMap(([option, value]) =>
      value === undefined ? [] : [`--${option}`, String(value)],
    ),
  ];
}

/** The keys of all variants of a union type. */
type UnionKeys<Union> = Union extends unknown ? keyof Union : never;

/** A field's type across the variants of a union that have the field. */
type UnionFieldType<Union, Field> = Union extends unknown
  ? Field extends keyof Union
    ? NonNullable<Union[Field]>
    : never
  : never;

/**
 * The paths of declared fields, at any depth, that `Actual` lacks or types differently; `never` if
 * all match.
 */
export type MismatchedFieldPaths<Actual, Declared, Path extends string = ""> = [Declared] extends [
  readonly (infer Item)[],
]
  ? [Actual] extends [readonly (infer ActualItem)[]]
    ? MismatchedFieldPaths<ActualItem, Item, Path>
    : Path
  : [Declared] extends [object]
    ? {
        [Field in keyof Declared & string]: Field extends UnionKeys<Actual>
          ? MismatchedFieldPaths<
              UnionFieldType<Actual, Field>,
              NonNullable<Declared[Field]>,
              `${Path}.${Field}`
            >
          : `${Path}.${Field}`;
      }[keyof Declared & string]
    : [Actual] extends [Declared]
      ? never
      : Path;

/**
 * Saves the agent's long commands 100 MiB of young objects. V8 takes this limit only when it
 * starts, so the caller sets it.
 */
export const lowPriorityNodeOption = "--max-semi-space-size=8";
