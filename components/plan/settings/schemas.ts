/**
 * Zod schemas for settings' values. Each accepts what people type if its meaning is clear: Pulumi
 * passes settings as text, and `pulumi config set --path` turns `123456789012` into a number and
 * `true` into a boolean.
 */

import { z } from "zod";

import { parseIpv4Address } from "../network/ipv4.ts";

/** A value that is not known yet: a Pulumi output, or a promise. */
export interface UnresolvedValue {
  readonly apply?: unknown;
  readonly then?: unknown;
}

export function isUnresolvedValue(value: unknown): boolean {
  return (
    typeof value === "object" &&
    value !== null &&
    ("__pulumiOutput" in value || value instanceof Promise)
  );
}

/** Whether a value is a plain object, and not an array, a Pulumi output or a promise. */
export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return (
    typeof value === "object" &&
    value !== null &&
    !Array.isArray(value) &&
    !isUnresolvedValue(value)
  );
}

/** Extends a schema to let a Pulumi output or a promise through unchecked. */
export function allowPulumiOutput<Value>(
  schema: z.ZodType<Value>,
): z.ZodType<Value | UnresolvedValue> {
  // A check is used in place of a transform, because zod would await a promise that a transform
  // returns.
  const checked = z.unknown().check((context) => {
    if (isUnresolvedValue(context.value)) return;
    const { data, error } = schema.safeParse(context.value);
    for (const { message, path } of error?.issues ?? []) {
      context.issues.push({ code: "custom", message, path, input: context.value });
    }
    context.value = data;
  });
  return checked as z.ZodType<Value | UnresolvedValue>;
}

/** Extends a schema to trim and normalize text before validating it. */
function withTextNormalizer<Value>(
  clean: (typed: string) => unknown,
  schema: z.ZodType<Value>,
): z.ZodType<Value> {
  return z.preprocess((value) => (typeof value === "string" ? clean(value.trim()) : value), schema);
}

/** Accepts text unchanged, and converts a boolean or a safe integer back to text. */
export const textSchema: z.ZodType<string> = z.preprocess(
  (value) => (typeof value === "boolean" || Number.isSafeInteger(value) ? String(value) : value),
  z.string({
    error: ({ input: given }) =>
      typeof given === "number"
        ? "text is expected, and a number may have lost digits: put it in quotes"
        : "text is expected",
  }),
);

/** Accepts a name or an id, and trims the whitespace that was pasted with it. */
export const trimmedTextSchema = withTextNormalizer((typed) => typed, textSchema);

export const lowerCaseTextSchema = withTextNormalizer((typed) => typed.toLowerCase(), textSchema);

/** Accepts a version with or without a leading `v`. */
export const versionSchema = withTextNormalizer(
  (typed) => typed.replace(/^v(?=\d)/i, ""),
  textSchema,
);

/** Accepts a hosted zone's id, with or without the `/hostedzone/` that Route 53's API prefixes. */
export const hostedZoneIdSchema = withTextNormalizer(
  (typed) => (/^none$/i.test(typed) ? "none" : typed.replace(/^\/hostedzone\//, "")),
  textSchema,
);

/**
 * Accepts a public SSH key, and drops the comment after it. A key in another format stays whole, so
 * that validation can name the format.
 */
export const sshPublicKeySchema = withTextNormalizer(
  (typed) => (typed.startsWith("----") ? typed : typed.split(/\s+/).slice(0, 2).join(" ")),
  textSchema,
);

/** Like `sshPublicKeySchema`, but keeps several keys whole, so that validation can refuse them. */
export const singleSshPublicKeySchema = withTextNormalizer(
  (typed) =>
    /\n|PRIVATE KEY|\sAAAA.*\sAAAA/.test(typed) ? typed : sshPublicKeySchema.parse(typed),
  textSchema,
);

/** Whether an address is a netmask (`255.0.0.0`) or a wildcard mask (`0.0.0.255`). */
function isNetmask(typed: string): boolean {
  return /^(1*0*|0*1*)$/.test(parseIpv4Address(typed)?.toString(2).padStart(32, "0") ?? "none");
}

/** Accepts a CIDR block, and takes a single address as a /32. */
export const cidrSchema = withTextNormalizer(
  (typed) => (parseIpv4Address(typed) === undefined || isNetmask(typed) ? typed : `${typed}/32`),
  textSchema.refine(
    (value) => !isNetmask(value),
    "this is a netmask, and a block is written with a prefix length, like 10.0.0.0/8",
  ),
);

export const amiIdSchema = trimmedTextSchema.refine(
  (value) => /^ami-[0-9a-f]{8,17}$/.test(value),
  "an image id like ami-0123456789abcdef0 is expected",
);

export const securityGroupIdSchema = trimmedTextSchema.refine(
  (value) => /^sg-[0-9a-f]{8,17}$/.test(value),
  "a security group's id like sg-0123456789abcdef0 is expected",
);

export const managedPolicyArnPattern = /^arn:aws[a-z-]*:iam::(?:\d{12}|aws):policy\/[\w+=,.@/-]+$/;

export const policyArnSchema = trimmedTextSchema.refine(
  (value) => managedPolicyArnPattern.test(value),
  "a managed policy's ARN like arn:aws:iam::aws:policy/CloudWatchAgentServerPolicy is expected",
);

/** Accepts a script. A blank line before `#!`, or Windows line ends, would hide its interpreter. */
export const scriptSchema: z.ZodType<string> = z.preprocess(
  (value) => value ?? "",
  withTextNormalizer((typed) => typed.replaceAll("\r\n", "\n"), textSchema),
);

/** Accepts a number in YAML's syntax, except that leading zeros do not make it octal. */
export const numberSchema = withTextNormalizer(
  (typed) =>
    // `1.000` is refused, because in many countries it means a thousand.
    /^(?![1-9]\d{0,2}\.000$)([+-]?(\d+(_\d+)*(\.\d*)?|\.\d+)(e[+-]?\d+)?|0x[0-9a-f]+)$/i.test(typed)
      ? Number(typed.replaceAll("_", ""))
      : typed,
  z.number("a number is expected, in digits, without a unit or a separator of thousands"),
);

const yamlBooleanWords = new Map([
  ...["true", "yes", "on"].map((each) => [each, true] as const),
  ...["false", "no", "off"].map((each) => [each, false] as const),
]);

/** Accepts true, yes and on, or false, no and off. */
export const booleanSchema = withTextNormalizer(
  (typed) => yamlBooleanWords.get(typed.toLowerCase()) ?? typed,
  z.boolean("true or false is expected"),
);

/** Builds a schema for an enumeration, ignoring case. */
export function buildEnumSchema<Word extends string>(
  choices: Readonly<Record<string, Word>>,
): z.ZodType<Word> {
  const all = Object.values(choices);
  return withTextNormalizer(
    (typed) => all.find((each) => each.toLowerCase() === typed.toLowerCase()) ?? typed,
    z.enum(all, `one of ${all.join(", ")} is expected`),
  );
}

/**
 * Splits text such as `a, b` or `[a b]` into a list, also inside a list. Other values are returned
 * unchanged.
 */
export function splitListText(value: unknown): unknown {
  if (typeof value === "string") {
    return value
      .trim()
      .replace(/^\[(.*)\]$/s, "$1")
      .split(/[\s,]+/)
      .filter((each) => each !== "")
      .map((each) => each.replace(/^(["'])(.*)\1$/, "$2"));
  }
  return Array.isArray(value)
    ? value.flatMap((each: unknown) =>
        typeof each === "string" && each.trim() !== "" ? splitListText(each) : [each],
      )
    : value;
}

/** Builds a schema for a list that may also be written as one text with commas or spaces. */
export function buildWordListSchema<Value>(item: z.ZodType<Value>): z.ZodType<Value[]> {
  return z.preprocess(splitListText, z.array(item, "a list is expected"));
}

export function buildListSchema<Value>(
  item: z.ZodType<Value>,
  maxEntries: number,
): z.ZodType<Value[]> {
  return z
    .array(z.unknown(), "a list is expected")
    .max(maxEntries, `it has at most ${maxEntries} entries`)
    .pipe(z.array(item) as z.ZodType<Value[], unknown[]>);
}

export function buildMapSchema<Value>(value: z.ZodType<Value>): z.ZodType<Record<string, Value>> {
  return (
    z
      .custom((given) => isPlainObject(given), "names with values are expected")
      // zod would silently drop the key `__proto__`.
      .refine(
        (given) => !Object.hasOwn(Object(given) as object, "__proto__"),
        "__proto__ is no name",
      )
      .pipe(z.record(z.string(), value))
  );
}

/**
 * Builds a schema for a map that may also be written as a list of its keys, each with default
 * values.
 */
export function buildMapOrNamesSchema<Value>(
  value: z.ZodType<Value>,
): z.ZodType<Record<string, Value>> {
  return z.preprocess((given) => {
    const names = splitListText(given);
    const isName = (name: unknown): name is string =>
      typeof name === "string" && !yamlBooleanWords.has(name.toLowerCase());
    if (Array.isArray(names) && names.every(isName)) {
      return Object.fromEntries(names.map((name) => [name, {}]));
    }
    // YAML's `name:` without a value also stands for the defaults.
    const isEmpty = (each: unknown): boolean => each === null || each === "";
    return isPlainObject(given)
      ? Object.fromEntries(
          Object.entries(given).map(([name, each]) => [name, isEmpty(each) ? {} : each]),
        )
      : given;
  }, buildMapSchema(value));
}

/** Builds a schema for an object that refuses unknown fields. */
export function buildStrictObjectSchema<Shape extends z.ZodRawShape>(
  shape: Shape,
): z.ZodObject<Shape, z.core.$strict> {
  const fields = Object.keys(shape).join(", ");
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys"
        ? `its fields are ${fields}, not ${issue.keys.slice(0, 3).join(", ")}`
        : `an object with ${fields} is expected`,
  });
}
