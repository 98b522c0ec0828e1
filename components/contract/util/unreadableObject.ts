/** Recognises and describes an object that S3 has but does not hand out. */

import { errorMessage } from "./errorMessage.ts";
import { getHttpStatus } from "./httpStatus.ts";

/** @param keyArn the object's KMS key, if the caller has the right to the object itself */
function chooseRemedy(code: string, keyArn: string | undefined): string | undefined {
  const flags = keyArn === undefined ? "" : ` --key-id ${keyArn} --region ${keyArn.split(":")[3]}`;
  const formatKmsCommand = (verb: string): string => `\`aws kms ${verb}${flags}\``;
  const ifDeleted = "use a copy of the bucket in another region or account";
  switch (code) {
    case "InvalidObjectState":
      return "run `aws s3api restore-object` for it, which may take hours, and exempt the bucket from the rule that archives objects";
    case "KMS.DisabledException":
      return `run ${formatKmsCommand("enable-key")} for that key`;
    case "KMS.KMSInvalidStateException":
      return `if that key is pending deletion, run ${formatKmsCommand("cancel-key-deletion")}, then ${formatKmsCommand("enable-key")}`;
    case "KMS.NotFoundException":
      return `if ${keyArn ?? "that key"} is deleted, ${ifDeleted}`;
    default:
      return keyArn !== undefined && denialCodes.includes(code)
        ? `get kms:Decrypt on its key ${keyArn}, in your policy and in the key's. If ${formatKmsCommand("describe-key")} does not find that key, it is deleted: ${ifDeleted}`
        : undefined;
  }
}

/** The errors of KMS that last until a person acts. Any other may pass, also an unknown one. */
const unusableKeyCodes = [
  "KMS.DisabledException",
  "KMS.InvalidKeyUsageException",
  "KMS.KMSInvalidStateException",
  "KMS.NotFoundException",
];

const denialCodes = ["AccessDenied", "KMS.AccessDeniedException"];

/** Whether S3 has passed on that KMS cannot use a key. */
export function isKeyUnusable(error: unknown): error is Error {
  return error instanceof Error && unusableKeyCodes.includes(error.name);
}

/** Whether the object's KMS key is, or may be, why a read has failed. */
export function isKeySuspect(error: unknown): boolean {
  return isKeyUnusable(error) || (error instanceof Error && denialCodes.includes(error.name));
}

/**
 * Whether a read has failed because the object is archived, denied, or under a key that cannot be
 * used. Such an object is neither absent nor damaged, and only a person can make it readable.
 */
export function isObjectUnreadable(error: unknown): error is Error {
  return (
    isKeyUnusable(error) ||
    (error instanceof Error && ["InvalidObjectState", ...denialCodes].includes(error.name))
  );
}

/** Whether a new version of an unreadable object would be readable. A denial outlasts a put. */
export function isCuredByNewVersion(error: unknown): boolean {
  return isObjectUnreadable(error) && !denialCodes.includes(error.name);
}

/**
 * Whether S3 has answered with an error that may pass. Besides a status of 5xx, these are a stalled
 * upload and a failure of KMS, which may both come with status 400.
 */
export function isTransientS3Error(error: unknown): boolean {
  const code = error instanceof Error ? error.name : "";
  if (code.startsWith("KMS.")) return !isObjectUnreadable(error);
  return code === "RequestTimeout" || (getHttpStatus(error) ?? 0) >= 500;
}

/** Names the object of a failed read, which S3's message does not, and adds a known remedy. */
export function describeFailedRead(
  bucket: string,
  key: string,
  error: unknown,
  keyArn?: string,
): string {
  const failure = `s3://${bucket}/${key} cannot be read`;
  if (!isObjectUnreadable(error)) return `${failure}: ${errorMessage(error)}`;
  const answer = `${failure}: ${error.name}: ${error.message}`;
  const remedy = chooseRemedy(error.name, keyArn);
  return remedy === undefined ? answer : `${answer.replace(/\.?$/, ".")} Remedy: ${remedy}`;
}

/** Returns a handler that names an unreadable object in its error, which keeps code and status. */
export function nameUnreadableObject(bucket: string, key: string): (error: unknown) => never {
  return (error) => {
    if (isObjectUnreadable(error)) error.message = describeFailedRead(bucket, key, error);
    throw error;
  };
}

/**
 * Returns a handler that puts object and status into the error of a HEAD request. The answer has no
 * body, so the SDK's message is always "UnknownError".
 */
export function nameFailedHead(bucket: string, key = ""): (error: unknown) => never {
  return (error) => {
    const status = getHttpStatus(error);
    if (error instanceof Error && status !== undefined) {
      error.message = `s3://${bucket}/${key}: S3 answered a HEAD request with status ${status}`;
    }
    throw error;
  };
}
