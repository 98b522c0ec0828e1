/**
 * The part of another cluster's bucket that a search for a restore point sees. The search learns
 * much from keys alone, such as a gap from a later backup, so most objects need no copy. And it does
 * not see what other imports have left under the same prefix.
 */

import { z } from "zod";

export const importListingSchema = z.array(
  z.object({ key: z.string(), bytes: z.int().min(0), storedAt: z.int(), isCopied: z.boolean() }),
);

export type ImportListing = z.infer<typeof importListingSchema>;

/** A listing's key below the import prefix, named by its hash. */
export const buildImportListingKey = (sha256: string): string => `listings/${sha256}.json`;
