/**
 * The form of every argument: what can be checked of a value in itself. This is needed where TypeScript does not check: for the stack's
 * config, and for programs that are not type-checked. Everything else is checked in validate.ts.
 */

import { z } from "zod";

import { KeyAccess } from "../../contract/accessControl.ts";
import { Egress, RecoveryMode } from "./options.ts";
import type { Problem } from "../../contract/problems.ts";

/** Whether a value becomes known only later: an output of Pulumi, or a promise. */
function isLater(value: unknown): boolean {
  return (
    typeof value === "object" &&
    value !== null &&
    ("__pulumiOutput" in value || value instanceof Promise)
  );
}

/** The form of a value that may become known only later, and is passed through then. */
function input<S extends z.ZodType>(schema: S): z.ZodType<z.output<S>> {
  // Not a transformation, because zod would wait for a promise that one returns.
  const checked = z.unknown().check((context) => {
    if (isLater(context.value)) return;
    const { data, error } = schema.safeParse(context.value);
    for (const { message } of error?.issues ?? []) {
      context.issues.push({ code: "custom", message, input: context.value });
    }
    context.value = data;
  });
  return checked as z.ZodType<z.output<S>>;
}

/**
 * Plain values. A value of another type is converted if its meaning is clear: Pulumi passes settings as text, and `pulumi config set
 * --path` turns `123456789012` into a number and `true` into a boolean, unless they are encrypted.
 */
const text = z.preprocess(
  (value) => (typeof value === "boolean" || Number.isSafeInteger(value) ? String(value) : value),
  z.string({
    error: ({ input: given }) =>
      typeof given === "number"
        ? "expected text: put it in quotes, or digits may be lost"
        : undefined,
  }),
);
const number = z.preprocess(
  (value) => (typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value),
  z.number(),
);
const flag = z.preprocess(
  (value) => (value === "true" || value === "false" ? value === "true" : value),
  z.boolean(),
);
const blocks = z.array(text);
const artifact = z.strictObject({
  path: text.optional(),
  url: text.optional(),
  sha256: text.optional(),
});

/** Every argument, and the form of its value. */
export const schemas = {
  region: text,
  clusterName: text,
  size: number,
  zones: z.array(text),
  vpcCidr: text,
  egress: z.enum(Egress),
  existingNetwork: z.strictObject({
    vpcId: input(text),
    subnets: z
      .array(
        z.strictObject({
          zone: text,
          privateSubnetId: input(text),
          publicSubnetId: input(text).optional(),
        }),
      )
      .default([]),
  }),
  memberAddresses: z.record(z.string(), text),
  adminCidrs: blocks,
  allowAdminFromAnywhere: flag,
  bastion: z.strictObject({
    create: flag.optional(),
    host: text.optional(),
    port: number.optional(),
    user: text.optional(),
    hostKey: text.optional(),
    privateKey: input(z.string()).optional(),
  }),
  clientCidrs: blocks,
  domain: text,
  hostedZone: text,
  endpointNames: z.array(text),
  instanceType: text,
  bastionInstanceType: text,
  amiId: input(
    z.string().regex(/^ami-[0-9a-f]{8,17}$/, "expected an image id like ami-0123456789abcdef0"),
  ),
  spot: flag,
  rootVolumeSizeGiB: number,
  volumeSizeGiB: number,
  volumeIops: number,
  volumeThroughputMiBps: number,
  backendQuotaGiB: number,
  grpcGateway: flag,
  maxRequestMiB: number,
  maxTxnOps: number,
  etcdVersion: text,
  artifacts: z.strictObject({ node: artifact.optional(), etcd: artifact.optional() }),
  rebootForUpdates: flag,
  certificateValidityDays: number,
  certificateRenewalDays: number,
  certificateAuthorities: text,
  accessControl: z.strictObject({
    enabled: flag.optional(),
    users: z
      .record(z.string(), z.array(z.strictObject({ prefix: text, access: z.enum(KeyAccess) })))
      .optional(),
  }),
  recovery: z.strictObject({
    mode: z.enum(RecoveryMode).exactOptional(),
    quorumLossSeconds: number.optional(),
    volumeLossSeconds: number.optional(),
  }),
  backup: z.strictObject({
    everyMinutes: number.optional(),
    keepLast: number.optional(),
    keepDays: number.optional(),
    drillEveryHours: number.optional(),
    journalSeconds: number.optional(),
    secondRegion: text.optional(),
  }),
  monitoring: z.strictObject({
    enabled: flag.optional(),
    topicArn: input(text).optional(),
    email: text.optional(),
    backupAgeMinutes: number.optional(),
    drillAgeHours: number.optional(),
    certificateDaysLeft: number.optional(),
  }),
  kmsKeyArn: input(text),
  deletionProtection: flag,
  iamPath: text,
  permissionsBoundary: text,
  tags: z.record(z.string(), input(text)),
  objectTags: z.record(z.string(), text),
} as const;

/** Name of an argument. */
export type SettingName = keyof typeof schemas;

/** Values of the right form, by argument. */
export type SettingValues = { [K in SettingName]?: z.output<(typeof schemas)[K]> };

/** The caller's words for arguments in messages. */
export interface SettingWords {
  /** `setting`, or `argument`. */
  readonly thing: string;
  /** Valid names. */
  readonly names: readonly SettingName[];
  /** The remedy for a value of the wrong form. */
  readonly remedy: string;
}

/** Sorts values into valid ones, those of the wrong form, and unknown names. Undefined values count as not given. */
export function parseSettings(
  given: Readonly<Record<string, unknown>>,
  words: SettingWords,
): { values: SettingValues; problems: Problem[] } {
  const problems: Problem[] = [];
  const values: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) {
      continue;
    }
    const known = words.names.find((each) => each === name);
    if (known === undefined) {
      problems.push(unknownProblem(name, words.names, words));
      continue;
    }
    const parsed = schemas[known].safeParse(value);
    if (parsed.success) {
      values[name] = parsed.data;
    } else {
      problems.push(
        ...parsed.error.issues.flatMap((issue) => formProblems(name, value, issue, words)),
      );
    }
  }
  return { values, problems };
}

/** Other checks of a value of the wrong form are dropped, because they would be about its substitute. */
export function withoutBroken(found: readonly Problem[], broken: readonly Problem[]): Problem[] {
  const roots = new Set(broken.map(({ path }) => rootOf(path)));
  return found.filter(({ path }) => !roots.has(rootOf(path)));
}

/** The setting that a path begins with. */
export function rootOf(path: string): string {
  return path.replace(/[.[].*$/s, "");
}

/** The value is left out, because that of an unknown setting may be a secret. */
function unknownProblem(path: string, names: readonly string[], { thing }: SettingWords): Problem {
  return {
    path,
    rule: `there is no such ${thing}`,
    remedy: `remove it, or correct its name; valid names: ${names.join(", ")}`,
  };
}

function formProblems(
  name: string,
  value: unknown,
  issue: z.core.$ZodIssue,
  words: SettingWords,
): Problem[] {
  const path = issue.path.reduce<string>(
    (before, part) => before + (typeof part === "number" ? `[${part}]` : `.${String(part)}`),
    name,
  );
  const wrong = at(value, issue.path);
  if (issue.code === "unrecognized_keys") {
    const names = keysAt(schemas[name as SettingName], issue.path);
    return issue.keys.map((key) => unknownProblem(`${path}.${key}`, names, words));
  }
  return [
    isLater(wrong)
      ? {
          path,
          value: "not known yet",
          rule: "it decides what is created, so it must be known before anything is created",
          remedy: "give a plain value, not the output of a resource",
        }
      : {
          path,
          // An object of the wrong form may contain anything.
          ...(typeof wrong === "object" && wrong !== null ? {} : { value: wrong }),
          rule: `it does not have the right form (${issue.message})`,
          remedy: words.remedy,
        },
  ];
}

/** The part of a value that an issue is about. */
function at(value: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>(
    (part, key) =>
      typeof part === "object" && part !== null
        ? (part as Record<PropertyKey, unknown>)[key]
        : part,
    value,
  );
}

/** Valid names for an object at a position in a form. */
function keysAt(form: z.ZodType, path: readonly PropertyKey[]): string[] {
  const inner = path.reduce<unknown>((part, key) => {
    const schema = bare(part);
    if (schema instanceof z.ZodObject) {
      return (schema.shape as Record<PropertyKey, unknown>)[key];
    }
    return schema instanceof z.ZodArray
      ? schema.element
      : schema instanceof z.ZodRecord
        ? schema.valueType
        : schema;
  }, form);
  const schema = bare(inner);
  return schema instanceof z.ZodObject ? Object.keys(schema.shape) : [];
}

/** A schema without its wrappers. */
function bare(schema: unknown): unknown {
  return schema instanceof z.ZodOptional || schema instanceof z.ZodDefault
    ? bare(schema.unwrap())
    : schema;
}
