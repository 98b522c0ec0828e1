/** The object store as the cluster record needs it, so that tests can replace S3. */

import { getHttpStatus } from "../../../../components/contract/util/httpStatus.ts";

export type PutCondition = { readonly ifNoneMatch: "*" } | { readonly ifMatch: string };

/** The operations that the cluster record needs. Unexpected answers are thrown. */
export interface ObjectStore {
  /** Content and ETag, or undefined if there is no such object now. */
  get(key: string): Promise<{ text: string; etag: string } | undefined>;
  /** The ETag from a listing, which also shows objects that cannot be read. */
  findEtag(key: string): Promise<string | undefined>;
  /** Whether any version or delete marker of the key exists. */
  everExisted(key: string): Promise<boolean>;
  /** Puts if the condition holds; "refused" when it does not. */
  put(
    key: string,
    text: string,
    condition: PutCondition,
    metadata?: Readonly<Record<string, string>>,
  ): Promise<"done" | "refused">;
}

/** An object is missing, or its content is not the expected one. A retry does not help. */
export class BadObjectError extends Error {
  /** ETag of an object that was not read because it is larger than any that an agent writes. */
  readonly etag: string | undefined;

  constructor(
    message: string,
    { etag, ...options }: ErrorOptions & { readonly etag?: string | undefined } = {},
  ) {
    super(message, options);
    this.etag = etag;
  }
}

/** The role may list, so S3 answers 404 and not 403 for a missing object. */
export function isNoSuchKey(error: unknown): boolean {
  return getHttpStatus(error) === 404 && error instanceof Error && error.name === "NoSuchKey";
}

/** Catches the failed HEAD of a missing object, whose 404 has no body and so no error code. */
export function ignoreNotFound(error: unknown): undefined {
  if (getHttpStatus(error) === 404) return undefined;
  throw error;
}
