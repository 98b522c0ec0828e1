/** Lists the policy tests. */

import { keys } from "#security/questions/keys";
import { machines } from "#security/questions/machines";
import { objects } from "#security/questions/objects";
import { others } from "#security/questions/others";
import type { Question } from "#security/questions/question";
import { secrets } from "#security/questions/secrets";

/**
 * What a machine's credentials must not allow, and what has to stay possible. Each line is checked against the policies that the program renders;
 * removing any clause changes the answer to some line (mutants.ts).
 */
export const questions: Readonly<Record<string, readonly Question[]>> = {
  secrets,
  objects,
  machines,
  keys,
  others,
};
