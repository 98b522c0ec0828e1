/** Makes a machine's output safe to show and to parse. An attacker may be root there, so output is read only through these functions. */

import type { z } from "zod";

/** Characters that control a terminal, and those that change the direction of the text around them. */
const obeyed = /(?![\n\t])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

const byNumber = (sign: string): string => `\\u{${(sign.codePointAt(0) ?? 0).toString(16)}}`;

/** Text for a terminal: line ends and tabs stay, other control characters are shown by their numbers. */
export function printable(text: string): string {
  return text.replaceAll("\r", "").replace(obeyed, byNumber);
}

/**
 * One line of ASCII of limited length. It cannot pass for a row of its own where a terminal wraps, not even with characters that look like
 * spaces.
 */
export function oneLine(text: string): string {
  return text
    .slice(0, 2000)
    .replace(/\s+/g, " ")
    .replace(/[^ -~]/gu, byNumber);
}

/** Parses JSON that a machine printed or may have put into the bucket. Throws if it does not match the schema. */
export function parsed<T>(schema: z.ZodType<T>, json: string): T {
  const clean = (_: string, value: unknown) => (typeof value === "string" ? oneLine(value) : value);
  return schema.parse(JSON.parse(json, clean));
}

/** The same for a schema that lets no control character through: its strings keep their length. */
export function parsedWhole<T>(schema: z.ZodType<T>, json: string): T {
  return schema.parse(JSON.parse(json));
}
