/** Explains AWS access-denied errors. Retrying does not help with these; a policy must change. */

/** An AWS API call that a policy denied. */
export interface AccessDenial {
  /** The IAM action, for instance `ec2:CreateVolume`. */
  readonly action: string;
  readonly resource: string;
  /** ARN of the IAM user or role session that made the call. */
  readonly caller: string;
  /**
   * The type of the policy that denied the call, as AWS names it; undefined if AWS does not say.
   */
  readonly policy: string | undefined;
  /** True for an explicit deny, false if no statement allows the call. */
  readonly isExplicit: boolean;
  /** AWS's encoded authorization message. STS can decode it to the statement and its conditions. */
  readonly encoded: string | undefined;
}

/** Maps AWS's name for a policy type to a phrase that tells the user where to look. */
const policyLocations: Readonly<Record<string, string>> = {
  "identity-based policy": "the policies of the role or user",
  "permissions boundary": "its permissions boundary",
  "service control policy": "a service control policy of the organisation",
  "resource control policy": "a resource control policy of the organisation",
  "session policy": "the policy of its session",
  "VPC endpoint policy": "the policy of the VPC endpoint",
  "resource-based policy": "the policy of the resource itself",
};

const accessDeniedPattern =
  /User: (\S+) is not authorized to perform: (\S+)(?: on resource: (\S+))?(?: (with an explicit deny|because no)(?: in an?)? ?([A-Za-z -]+? policy|permissions boundary)?)?/g;

/** Extracts the access-denied errors from a text, one per action and resource. */
export function parseAccessDenials(text: string): AccessDenial[] {
  const found = [...text.matchAll(accessDeniedPattern)].map((match): AccessDenial => {
    const [all, caller = "", action = "", resource = "*", how = "", policy] = match;
    const rest = text.slice(match.index + all.length).split(/User: |\n/, 1)[0] ?? "";
    return {
      action,
      resource: resource.replace(/[.,;]$/, ""),
      caller,
      policy,
      isExplicit: how.startsWith("with"),
      encoded: /authorization failure message: ([\w+/=-]+)/.exec(rest)?.[1],
    };
  });
  const seen = new Map(found.map((each) => [`${each.action} ${each.resource}`, each]));
  return [...seen.values()];
}

/** Formats the IAM statement that would allow a denied call. */
function formatAllowStatement({ action, resource }: AccessDenial): string {
  return JSON.stringify({ Effect: "Allow", Action: action, Resource: resource });
}

/** Formats a denial on one line: what was denied, by which policy, and how to fix it. */
export function formatAccessDenial(denial: AccessDenial): string {
  const { action, resource, caller, policy = "", isExplicit } = denial;
  const place = policyLocations[policy] ?? "a policy";
  const what = `denied, and a retry will not help: ${caller} may not call ${action} on ${resource}`;
  return isExplicit
    ? `${what}, because a statement in ${place} denies it. Meet its condition (often a tag: settings tags and objectTags), or exempt this caller from it`
    : `${what}, because nothing in ${place} allows it. Add: ${formatAllowStatement(denial)}`;
}

/**
 * Replaces an access-denied message with an explanation and, if AWS encoded the details, the
 * command to decode them. Other messages are returned unchanged.
 */
export function explainAccessDenied(message: string): string {
  const [denial] = parseAccessDenials(message);
  if (denial === undefined) {
    return message;
  }
  const { encoded } = denial;
  return encoded === undefined
    ? formatAccessDenial(denial)
    : `${formatAccessDenial(denial)}. To see the statement: aws sts decode-authorization-message --encoded-message ${encoded}`;
}
