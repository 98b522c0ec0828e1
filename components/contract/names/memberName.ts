/** The format of member names: m1, m2, and so on. */

import { z } from "zod";

/** Regular expression source for a member name, without anchors. */
export const memberNamePattern = "m[1-9][0-9]?";

export const memberNameSchema = z.string().regex(new RegExp(`^${memberNamePattern}$`), "m1, m2, …");
