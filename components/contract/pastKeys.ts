/** The keys under a prefix as they were at a moment: the answer of the agent's command `keys`. */

import { z } from "zod";

/** The most keys, and bytes of keys and values, in one answer. */
export const pastKeysLimits = { keys: 100_000, bytes: 32 * 2 ** 20 } as const;

const bytes = z.string().regex(/^[A-Za-z0-9+/]*={0,2}$/);

/** Keys and values are in base64, in etcd's order. A lease is a decimal number; `0` is none. */
export const keysAnswer = z.object({
  generation: z.int(),
  revision: z.int(),
  keys: z
    .array(z.object({ key: bytes, value: bytes, lease: z.string().regex(/^-?\d{1,19}$/) }))
    .max(pastKeysLimits.keys),
});
