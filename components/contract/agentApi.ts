/**
 * The agent's commands, options and response schemas, shared by the agent, the components and the
 * CLI.
 */

import { z } from "zod";

import * as answers from "./agentResponses.ts";
import { memberNamePattern } from "./memberName.ts";
import { keysResponseSchema } from "./pastKeys.ts";
import { usageResponseSchema } from "./usage.ts";

const secondsPattern = /^[1-9][0-9]{0,4}$/;

/** Matches a raft index, a revision, or a time in milliseconds. */
const positiveIntegerPattern = /^[1-9][0-9]{0,14}$/;

const backupKeyPattern = /^[A-Za-z0-9/.-]{1,300}$/;

/** Matches `<member>=<address>=<volume id>`, for example `m1=10.42.0.4=vol-0123abcd`. */
const memberSpecPattern = `${memberNamePattern}=[0-9.]{7,15}=vol-[0-9a-f]{8,17}`;

/** Matches the reason for a backup, which is stored with the backup for operators. */
export const backupReasonPattern = /^[a-z][A-Za-z]{0,31}$/;

const memberListPattern = new RegExp(`^${memberNamePattern}(,${memberNamePattern})*$`);

const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

const sha256Pattern = /^[0-9a-f]{64}$/;

/** The response schema of commands whose callers check only the exit code. */
const ignoredResponseSchema = z.unknown();

const rolloutCommandSpec = {
  required: { config: sha256Pattern, "timeout-seconds": secondsPattern },
  optional: {},
  answer: ignoredResponseSchema,
};

/**
 * All agent commands except `boot`, which never exits, and `view`, a viewer's forced command.
 * Every option takes a value that must match its pattern.
 */
export const agentCommands = {
  repair: rolloutCommandSpec,
  converge: rolloutCommandSpec,
  bootstrap: rolloutCommandSpec,
  verify: {
    required: { "timeout-seconds": secondsPattern },
    optional: {},
    answer: answers.verifyResponseSchema,
  },
  replace: {
    required: { "timeout-seconds": secondsPattern },
    optional: {},
    answer: answers.replaceResponseSchema,
  },
  restart: { required: {}, optional: {}, answer: answers.restartResponseSchema },
  "move-leader": { required: {}, optional: {}, answer: answers.moveLeaderResponseSchema },
  resize: {
    required: {
      members: new RegExp(`^${memberSpecPattern}(,${memberSpecPattern}){0,6}$`),
      "timeout-seconds": secondsPattern,
    },
    optional: {},
    answer: ignoredResponseSchema,
  },
  restore: {
    required: {},
    optional: {
      copy: backupKeyPattern,
      "up-to": positiveIntegerPattern,
      revision: positiveIntegerPattern,
      confirm: /^[a-z][a-z0-9-]{0,23}$/,
      fenced: memberListPattern,
      "timeout-seconds": secondsPattern,
    },
    answer: answers.restoreResponseSchema,
  },
  survey: { required: {}, optional: {}, answer: answers.surveyResponseSchema },
  prepare: {
    required: {},
    optional: {
      copy: backupKeyPattern,
      "up-to": positiveIntegerPattern,
      revision: positiveIntegerPattern,
      uid: uuidPattern,
      again: /^yes$/,
    },
    answer: answers.prepareResponseSchema,
  },
  "move-in": {
    required: {},
    optional: { file: sha256Pattern, above: positiveIntegerPattern },
    answer: answers.moveInResponseSchema,
  },
  "request-restore": {
    required: { generation: positiveIntegerPattern, token: uuidPattern },
    optional: {},
    answer: ignoredResponseSchema,
  },
  stage: {
    required: { key: /^control\/sources\/[0-9a-f]{64}$/, sha256: sha256Pattern },
    optional: {},
    answer: ignoredResponseSchema,
  },
  switch: {
    required: { token: uuidPattern, "timeout-seconds": secondsPattern },
    optional: {
      source: sha256Pattern,
      fenced: memberListPattern,
      "unchanged-since": positiveIntegerPattern,
    },
    answer: answers.switchResponseSchema,
  },
  moment: {
    required: {},
    optional: { "before-revision": positiveIntegerPattern, at: positiveIntegerPattern },
    answer: answers.restorePointResponseSchema,
  },
  history: {
    required: {},
    optional: {
      prefix: /^/,
      "since-seconds": positiveIntegerPattern,
      values: /^yes$/,
      since: positiveIntegerPattern,
      until: positiveIntegerPattern,
      encoding: /^base64$/,
    },
    answer: answers.historyResponseSchema,
  },
  keys: {
    required: {},
    optional: {
      prefix: /^/,
      "before-revision": positiveIntegerPattern,
      at: positiveIntegerPattern,
      plan: /^yes$/,
    },
    answer: keysResponseSchema,
  },
  usage: { required: { depth: /^\d$/ }, optional: { prefix: /^/ }, answer: usageResponseSchema },
  import: {
    required: { uid: uuidPattern },
    optional: { key: backupKeyPattern },
    answer: answers.importResponseSchema,
  },
  status: { required: {}, optional: {}, answer: answers.statusResponseSchema },
  backup: {
    required: { reason: backupReasonPattern },
    optional: {},
    answer: answers.backupResponseSchema,
  },
  logins: { required: {}, optional: {}, answer: ignoredResponseSchema },
  reboot: { required: {}, optional: {}, answer: ignoredResponseSchema },
  "os-update": { required: {}, optional: {}, answer: ignoredResponseSchema },
  look: { required: {}, optional: {}, answer: ignoredResponseSchema },
  upkeep: { required: {}, optional: {}, answer: ignoredResponseSchema },
} as const;

type AgentCommandSpecs = typeof agentCommands;

/** Prefix of the stderr lines in which an agent command reports progress. */
export const progressLinePrefix = "progress: ";

export type AgentCommandName = keyof AgentCommandSpecs;

export type AgentCommandOptions<Name extends AgentCommandName, Value = string> = {
  readonly [Option in keyof AgentCommandSpecs[Name]["required"]]: Value;
} & { readonly [Option in keyof AgentCommandSpecs[Name]["optional"]]?: Value | undefined };

export type AgentResponse<Name extends AgentCommandName> = z.infer<
  AgentCommandSpecs[Name]["answer"]
>;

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
