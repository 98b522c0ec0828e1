/** Reads AWS's access-denied errors, which each service phrases differently, and finds remedies. */

/** Why a call was denied, as far as AWS says. */
type DenialCause =
  /** A statement denies the call. */
  | "explicit"
  /** A policy that has to allow the call does not. */
  | "notAllowed"
  /** KMS hides whether the key is missing or its policy is the cause. */
  | "key"
  /** Auto Scaling's trial launch was denied. */
  | "launchTemplate"
  /** STS refuses a web identity token, as of a pipeline, without saying why. */
  | "token"
  | "unsaid"
  /** AWS gives a reason that this file does not know. */
  | "other";

/** An AWS API call that was denied. A field is missing if AWS does not name it. */
export interface AccessDenial {
  /** The line of the text that reports the denial. */
  readonly line: string;
  readonly cause: DenialCause;
  /** ARN of the IAM user or role session that made the call. */
  readonly caller?: string | undefined;
  /** The IAM action, for instance `ec2:CreateVolume`. */
  readonly action?: string | undefined;
  /** An ARN, `*` for an action without resources, or IAM's words, such as `role shop-m1`. */
  readonly resource?: string | undefined;
  /** The type of the policy that denied the call, as AWS names it. */
  readonly policy?: string | undefined;
  /** AWS's encoded authorization message. STS can decode it to the statement and its conditions. */
  readonly encoded: string | undefined;
}

const ownPolicies = "the policies of the role or user";

/** Maps AWS's name for a policy type to a phrase that tells the user where to look. */
const policyLocations: Readonly<Record<string, string>> = {
  "identity-based policy": ownPolicies,
  "permissions boundary": "the permissions boundary",
  "service control policy": "a service control policy of the organisation",
  "resource control policy": "a resource control policy of the organisation",
  "session policy": "the policy of the session",
  "vpc endpoint policy": "the policy of the VPC endpoint",
  "role trust policy": "the trust policy of the role",
  "resource-based policy": "the policy of the resource itself",
};

const resourcePoliciesByService: Readonly<Record<string, string>> = {
  kms: "the policy of the KMS key",
  s3: "the policy of the bucket",
};

const sentenceStartPattern = /(?=User:? \S+ is not authorized to )/;

/** AWS's usual sentence. In JSON, S3's quotes and the line's end come with a backslash. */
const sentencePattern = new RegExp(
  [
    String.raw`^User:? (?<caller>\S+) is not authorized to perform: (?<service>[\w-]+):(?<name>\w+)`,
    String.raw`(?: on resource: (?:policy (?=arn:))?(?:\\?"(?<quoted>.+?)\\?"`,
    // Only a reason shows where a resource with spaces ends.
    String.raw`|(?<plain>.+?(?= because no | with an explicit deny)`,
    String.raw`|(?:role |instance profile |policy )?[^\s\\]*[^\s\\.,;:]))`,
    String.raw`|(?<hidden> on this resource| on the resource associated with this ciphertext))?`,
    String.raw`(?<reason>.*)`,
  ].join(""),
);

const explicitReasonPattern =
  /^ (?:with|due to) an explicit deny(?: in (?:an?|the) ([\w -]+? policy|permissions boundary))?/i;
const implicitReasonPattern = /^ because no ([\w -]+? policy|permissions boundary) allows/;

/** Denials without AWS's usual sentence. The first pattern that matches decides. */
const causesByPattern: readonly (readonly [RegExp, DenialCause])[] = [
  [/not authorized to use launch template/, "launchTemplate"],
  [/Not authorized to perform sts:AssumeRoleWithWebIdentity/, "token"],
  [/The ciphertext refers to a customer master key/, "key"],
  [/\bAccess Denied|\b(?:is|are) not authorized to/, "unsaid"],
  [/\b(?:AccessDenied(?:Exception)?|UnauthorizedOperation|AuthorizationError)[:)]/, "unsaid"],
  // The answer to a HEAD request has no body, so clients show only its status.
  [/api error Forbidden:|\(403\) when calling/, "unsaid"],
];

function parseReason(reason: string): Pick<AccessDenial, "cause" | "policy"> {
  const explicit = explicitReasonPattern.exec(reason);
  if (explicit !== null) return { cause: "explicit", policy: explicit[1]?.toLowerCase() };
  const policy = implicitReasonPattern.exec(reason)?.[1]?.toLowerCase();
  if (policy !== undefined && policy in policyLocations) return { cause: "notAllowed", policy };
  if (reason.startsWith(" because the resource does not exist")) return { cause: "key" };
  return { cause: reason.startsWith(" because ") ? "other" : "unsaid" };
}

const findEncodedMessage = (text: string): string | undefined =>
  /authorization failure message: ([\w+/=-]+)/.exec(text)?.[1];

function parseSentence(line: string, sentence: string): AccessDenial[] {
  const parts = sentencePattern.exec(sentence)?.groups;
  if (parts === undefined) return [];
  const { caller, service = "", name = "", quoted, plain, hidden, reason = "" } = parts;
  // AWS leaves out the resource `*`. These services may leave out others too, and `*` would allow
  // too much there.
  const mayHideResource = hidden !== undefined || ["iam", "kms", "s3", "sts"].includes(service);
  const unnamed = mayHideResource ? undefined : "*";
  return [
    {
      line,
      caller,
      action: `${service.toLowerCase()}:${name}`,
      resource: quoted ?? plain ?? unnamed,
      ...parseReason(reason),
      encoded: findEncodedMessage(reason),
    },
  ];
}

function parseLine(line: string): AccessDenial[] {
  const found = line.split(sentenceStartPattern).flatMap((part) => parseSentence(line, part));
  if (found.length > 0) return found;
  const cause = causesByPattern.find(([pattern]) => pattern.test(line))?.[1];
  return cause === undefined ? [] : [{ line, cause, encoded: findEncodedMessage(line) }];
}

/** Pulumi prints an error several times, in different wrappings, but with the same request. */
function identifyDenial({ line, caller, action, resource, cause, policy }: AccessDenial): string {
  const call = action ?? /\bRequestID: [\w-]+/.exec(line)?.[0] ?? line;
  return JSON.stringify([caller, call, resource, cause, policy]);
}

/** Extracts the access-denied errors from a text, each once. */
export function parseAccessDenials(text: string): AccessDenial[] {
  const found = text.split("\n").flatMap((line) => parseLine(line.trim()));
  return [...new Map(found.map((each) => [identifyDenial(each), each])).values()];
}

function locatePolicy({ policy = "", action = "" }: AccessDenial): string {
  const [service = ""] = action.split(":");
  const named = policy === "resource-based policy" ? resourcePoliciesByService[service] : undefined;
  return named ?? policyLocations[policy] ?? "a policy";
}

/** Gives a statement only if the caller's own policies lack it, and AWS has named the resource. */
function adviseAllow(denial: AccessDenial): string {
  const { action = "", resource = "", policy } = denial;
  if (policy !== "identity-based policy") {
    return `allow ${action} in ${locatePolicy(denial)}; an allow in ${ownPolicies} is not enough`;
  }
  return resource === "*" || resource.startsWith("arn:")
    ? `add to ${ownPolicies}: ${JSON.stringify({ Effect: "Allow", Action: action, Resource: resource })}`
    : `allow ${action} in ${ownPolicies}`;
}

function adviseRemedy(denial: AccessDenial): string {
  switch (denial.cause) {
    case "explicit":
      return `a statement in ${locatePolicy(denial)} denies it, and no allow overrides that. Meet its condition (often a tag: settings tags and objectTags), or exempt this caller from it`;
    case "notAllowed":
      return adviseAllow(denial);
    case "key":
      return "check that the KMS key exists in this region, and that its own policy admits this caller";
    case "launchTemplate":
      return "Auto Scaling has tried a launch with this caller's permissions. It needs ec2:RunInstances, ec2:CreateTags and iam:PassRole, and the launch must pass the organisation's service control policies";
    case "token":
      return "check that the role exists, and that its trust policy admits the token's issuer, audience and subject";
    case "unsaid":
      return `AWS names no policy. Unless its message gives another reason, check ${ownPolicies}, its permissions boundary, and the policies of the resource, the VPC endpoint and the organisation`;
    case "other":
      return "AWS's message has the reason";
  }
}

/** Formats a denial on one line: what was denied, and how to fix it. */
export function formatAccessDenial(denial: AccessDenial): string {
  const { caller, action, resource } = denial;
  const target = resource === undefined ? "" : ` on ${resource}`;
  const call = action === undefined ? "" : `: ${caller} may not call ${action}${target}`;
  return `denied${call}. Remedy: ${adviseRemedy(denial)}`;
}

/**
 * Adds a remedy to an access-denied message that names or encodes its cause. AWS's words come
 * first, so that they survive where a text is cut. Other messages are returned unchanged.
 */
export function explainAccessDenied(message: string): string {
  const [denial] = parseAccessDenials(message);
  if (denial === undefined) return message;
  const { cause, encoded } = denial;
  if (encoded === undefined && (cause === "unsaid" || cause === "other")) return message;
  const remedy = ` Remedy: ${adviseRemedy(denial)}`;
  // An error's message may quote another error that is explained already.
  if (message.includes(remedy)) return message;
  return encoded === undefined
    ? message + remedy
    : `${message}${remedy}. To see the details: aws sts decode-authorization-message --encoded-message, followed by AWS's encoded message`;
}
