/** Explains AWS's errors when a policy denies a call. A retry does not help; a changed statement does. */

/** A denied call. */
export interface Denial {
  /** For instance `ec2:CreateVolume`. */
  readonly action: string;
  readonly resource: string;
  /** The caller: the ARN of a user, or of a role's session. */
  readonly caller: string;
  /** The type of the policy that decided, in AWS's words; undefined if AWS does not name it. */
  readonly policy: string | undefined;
  /** True if a statement denies the call, false if none allows it. */
  readonly isExplicit: boolean;
  /** AWS's encoded details, which only STS can decode: the statement, and what it compared. */
  readonly encoded: string | undefined;
}

/** Where to find the policy, by AWS's name for its type. */
const places: Readonly<Record<string, string>> = {
  "identity-based policy": "the policies of the role or user",
  "permissions boundary": "its permissions boundary",
  "service control policy": "a service control policy of the organisation",
  "resource control policy": "a resource control policy of the organisation",
  "session policy": "the policy of its session",
  "VPC endpoint policy": "the policy of the VPC endpoint",
  "resource-based policy": "the policy of the resource itself",
};

const sentence =
  /User: (\S+) is not authorized to perform: (\S+)(?: on resource: (\S+))?(?: (with an explicit deny|because no)(?: in an?)? ?([A-Za-z -]+? policy|permissions boundary)?)?/g;

/** All denials in a text, each once. */
export function denialsIn(text: string): Denial[] {
  const found = [...text.matchAll(sentence)].map((match): Denial => {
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

/** The statement that would allow a call. */
function missingStatement({ action, resource }: Denial): string {
  return JSON.stringify({ Effect: "Allow", Action: action, Resource: resource });
}

/** In one line: what was denied, by which policy, and what to do. */
export function describeDenial(denial: Denial): string {
  const { action, resource, caller, policy = "", isExplicit } = denial;
  const place = places[policy] ?? "a policy";
  const what = `denied, and a retry will not help: ${caller} may not call ${action} on ${resource}`;
  return isExplicit
    ? `${what}, because a statement in ${place} denies it. Meet its condition (often a tag: settings tags and objectTags), or exempt this caller from it`
    : `${what}, because nothing in ${place} allows it. Add: ${missingStatement(denial)}`;
}

/** An error's message. A denial is explained first, followed by AWS's own message, which may be encoded. */
export function explained(message: string): string {
  const [denial] = denialsIn(message);
  if (denial === undefined) {
    return message;
  }
  const { encoded } = denial;
  return encoded === undefined
    ? describeDenial(denial)
    : `${describeDenial(denial)}. To see the statement: aws sts decode-authorization-message --encoded-message ${encoded}`;
}
