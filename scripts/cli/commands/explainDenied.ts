/** `explain-denied`: explains the access-denied errors in the output of `pulumi up`. */

import { text } from "node:stream/consumers";
import { STS } from "@aws-sdk/client-sts";
import { z } from "zod";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import {
  parseAccessDenials,
  formatAccessDenial,
} from "../../../components/contract/util/denial.ts";
import { exitCodes, printResult, printJson } from "../terminal/output.ts";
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

async function decodeDenial(encoded: string): Promise<string[]> {
  try {
    const answer = await new STS(getAwsClientConfig()).decodeAuthorizationMessage({
      EncodedMessage: encoded,
    });
    return formatDenyingStatements(answer.DecodedMessage ?? "");
  } catch (error) {
    return [`  AWS's reason is encoded, and could not be decoded: ${errorMessage(error)}`];
  }
}

/** Reads standard input if no file is given. */
export async function runExplainDeniedCommand(file?: string, json = false): Promise<number> {
  const output = file === undefined ? await text(process.stdin) : await readFile(file, "utf8");
  const { AWS_REGION, AWS_DEFAULT_REGION } = process.env;
  await activateTargetCluster({ region: AWS_REGION || AWS_DEFAULT_REGION || undefined });
  const denials: string[][] = [];
  for (const denial of parseAccessDenials(output)) {
    const more = denial.encoded === undefined ? [] : await decodeDenial(denial.encoded);
    denials.push([formatAccessDenial(denial), ...more]);
  }
  const listed = denials.map(([description, ...more]) => ({
    description,
    statements: more.map((line) => line.trim()),
  }));
  if (json) printJson({ denials: listed });
  else printResult(denials.flat().join("\n") || "no policy has denied anything in this output");
  return exitCodes.ok;
}
