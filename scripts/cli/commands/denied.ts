/** Explains the denied calls in the output of `pulumi up`. */

import { text } from "node:stream/consumers";
import { STS } from "@aws-sdk/client-sts";
import { z } from "zod";
import { denialsIn, describeDenial } from "../../../components/contract/denial.ts";
import { options } from "../terminal/errors.ts";

const usage = `denied.ts < OUTPUT
Lists what the account's policies have denied in the output of \`pulumi up\`: each action once, with the statement that is missing or that
denies it. EC2 encodes that statement; it is decoded if your credentials allow it (sts:DecodeAuthorizationMessage).`;

const list = <T extends z.ZodType>(item: T) => z.object({ items: z.array(item) });
const values = list(z.object({ value: z.string() }));

/** The parts of STS's answer that are shown. */
const decodedSchema = z.object({
  matchedStatements: list(
    z.object({
      statementId: z.string(),
      conditions: list(z.object({ key: z.string(), values })),
    }),
  ),
});

/** The statements that deny, each with the condition keys that it checks. */
export function denyingStatements(decoded: string): string[] {
  return decodedSchema
    .parse(JSON.parse(decoded))
    .matchedStatements.items.map(({ statementId, conditions }) => {
      const looksAt = conditions.items.map(
        (one) => `${one.key} (${one.values.items.map(({ value }) => value).join(", ")})`,
      );
      const name = statementId === "" ? "(without a name)" : statementId;
      return `  The statement that denies it: ${name}${looksAt.length === 0 ? "" : `, which checks ${looksAt.join(" and ")}`}`;
    });
}

async function decoded(encoded: string): Promise<string[]> {
  try {
    const answer = await new STS({}).decodeAuthorizationMessage({ EncodedMessage: encoded });
    return denyingStatements(answer.DecodedMessage ?? "");
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return [`  AWS's reason is encoded, and could not be decoded: ${reason}`];
  }
}

/** Runs the command `denied`; returns its exit code. */
export async function denied(): Promise<number> {
  const { values: given } = options(usage, { help: { type: "boolean" } } as const);
  if (given.help === true) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const found = denialsIn(await text(process.stdin));
  for (const denial of found) {
    const more = denial.encoded === undefined ? [] : await decoded(denial.encoded);
    process.stdout.write(`${[describeDenial(denial), ...more].join("\n")}\n`);
  }
  if (found.length === 0) process.stdout.write("no policy has denied anything in this output\n");
  return 0;
}
