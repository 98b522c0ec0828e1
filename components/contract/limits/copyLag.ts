/** When a copy of the bucket counts as behind, for the alarm and for `status`. */

/** S3 replicates most objects within seconds, and nearly all within 15 minutes. */
export const maxCopyLagSeconds: number = 30 * 60;
