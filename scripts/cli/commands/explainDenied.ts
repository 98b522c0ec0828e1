/** `explain-denied`: explains the access-denied errors in the output of `pulumi up`. */

import { buffer } from "node:stream/consumers";
import { stripVTControlCharacters } from "node:util";
import { STS } from "@aws-sdk/client-sts";
import { z } from "zod";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  parseAccessDenials,
  formatAccessDenial,
  type AccessDenial,
} from "../../../components/contract/util/denial.ts";
import { decodeText } from "../terminal/decodeText.ts";
import { exitCodes, printResult, printJson } from "../terminal/output.ts";
import { escapeControlCharacters } from "../terminal/untrustedText.ts";
import { readFile } from "node:fs/promises";
import { getAwsClientConfig } from "../aws/credentials.ts";
import { activateTargetCluster } from "../stack/target.ts";

const buildItemsSchema = <T extends z.ZodType>(item: T) => z.object({ items: z.array(item) });
const conditionValuesSchema = buildItemsSchema(z.object({ value: z.string() }));

/** The fields of sts:DecodeAuthorizationMessage's result that are shown. */
const authorizationMessageSchema = z.object({
  matchedStatements: buildItemsSchema(
    z.object({
      statementId: z.string(),
      conditions: buildItemsSchema(z.object({ key: z.string(), values: conditionValuesSchema })),
    }),
  ),
  context: z.object({ action: z.string(), resource: z.string() }).optional(),
});

/** Formats each denying policy statement, with the condition keys that it checks. */
export function formatDenyingStatements(decoded: string): string[] {
  return authorizationMessageSchema
    .parse(JSON.parse(decoded))
    .matchedStatements.items.map(({ statementId, conditions }) => {
      const conditionKeys = conditions.items.map(
        (one) => `${one.key} (${one.values.items.map(({ value }) => value).join(", ")})`,
      );
      const name = statementId === "" ? "(without a name)" : statementId;
      return `  The statement that denies it: ${name}${conditionKeys.length === 0 ? "" : `, which checks ${conditionKeys.join(" and ")}`}`;
    });
}

/** Formats STS's answer, which also names the call if EC2's own message does not. */
function formatDecodedReason(decoded: string, { action }: AccessDenial): string[] {
  const { data } = authorizationMessageSchema.safeParse(JSON.parse(decoded));
  if (data === undefined) return [`  AWS's decoded reason: ${decoded}`];
  const call = action === undefined ? data.context : undefined;
  return [
    ...(call === undefined ? [] : [`  The denied call: ${call.action} on ${call.resource}`]),
    ...formatDenyingStatements(decoded),
  ];
}

async function decodeDenial(denial: AccessDenial): Promise<string[]> {
  if (denial.encoded === undefined) return [];
  try {
    const answer = await new STS(getAwsClientConfig()).decodeAuthorizationMessage({
      EncodedMessage: denial.encoded,
    });
    return formatDecodedReason(answer.DecodedMessage ?? "", denial);
  } catch (error) {
    return [`  AWS's reason is encoded, and could not be decoded: ${errorMessage(error)}`];
  }
}

/** A line with which Pulumi, a provider or the AWS CLI reports an error. */
const errorLinePattern = /\berror:|An error occurred|^\* /i;
/** Pulumi's lines around its errors, which say nothing about a cause. */
const summaryLinePattern = /(?:\d+ errors? occurred:|error: (?:update|preview) failed)$/;

function listOtherErrors(output: string): string[] {
  return [...new Set(output.split("\n").map((line) => line.trim()))].filter(
    (line) =>
      errorLinePattern.test(line) &&
      !summaryLinePattern.test(line) &&
      parseAccessDenials(line).length === 0,
  );
}

interface ExplainedDenial {
  /** The line of the output with AWS's own words. */
  readonly message: string;
  readonly description: string;
  readonly statements: readonly string[];
}

function formatFindings(denials: readonly ExplainedDenial[], others: readonly string[]): string {
  const paragraphs = denials.map(({ message, description, statements }) =>
    [message, description, ...statements].join("\n  "),
  );
  if (others.length > 0)
    paragraphs.push(["These errors were not recognised as denials:", ...others].join("\n"));
  return (
    paragraphs.join("\n\n") ||
    "no denial was recognised in this output. Use the saved output, not a pasted copy. If the run failed, read its last lines; AWS's errors may be on standard error (2>&1)"
  );
}

/** Reads standard input if no file is given. */
export async function runExplainDeniedCommand(file?: string, json = false): Promise<number> {
  const bytes = await (file === undefined ? buffer(process.stdin) : readFile(file));
  const output = stripVTControlCharacters(decodeText(bytes, file ?? "the input"));
  const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
  await activateTargetCluster({ region: AWS_REGION || AWS_DEFAULT_REGION || undefined });
  const denials: ExplainedDenial[] = [];
  for (const denial of parseAccessDenials(output)) {
    const statements = (await decodeDenial(denial)).map((line) => line.trim());
    denials.push({ message: denial.line, description: formatAccessDenial(denial), statements });
  }
  const otherErrors = listOtherErrors(output);
  if (json) printJson({ denials, otherErrors });
  else printResult(escapeControlCharacters(formatFindings(denials, otherErrors)));
  return exitCodes.ok;
}
