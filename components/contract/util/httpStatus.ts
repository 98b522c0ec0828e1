/** Reads the HTTP status from an error of the AWS SDK. */

/** HTTP status of a failed call, if there was an answer. */
export function getHttpStatus(error: unknown): number | undefined {
  if (error instanceof Error && "$metadata" in error) {
    const { $metadata } = error as { $metadata?: { httpStatusCode?: number } };
    return $metadata?.httpStatusCode;
  }
  return undefined;
}
