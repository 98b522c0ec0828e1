/** What a member's name looks like. */

import { z } from "zod";

/** A member's name, as part of a regular expression. */
export const memberNamePattern = "m[1-9][0-9]?";

/** A member's name. */
export const memberName = z.string().regex(new RegExp(`^${memberNamePattern}$`), "m1, m2, …");
