/** Evaluates IAM policies. */

/** A policy statement, with single values normalised to lists. */
export interface ParsedPolicyStatement {
  readonly sid: string;
  readonly effect: "Allow" | "Deny";
  /** The statement's principals: ARNs, "*" or "service:<name>". Absent in identity policies. */
  readonly principals?: readonly string[];
  readonly actions: readonly string[];
  readonly notActions?: readonly string[];
  /** The statement's resources. Absent in trust policies, which apply to their own role. */
  readonly resources?: readonly string[];
  readonly notResources?: readonly string[];
  readonly conditions: readonly ParsedPolicyCondition[];
}

/** A policy condition: an operator on a context key. One matching value satisfies it. */
export interface ParsedPolicyCondition {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly string[];
}

/** One action on one resource, to be allowed or denied. Context keys are in lower case. */
export interface IamAccessRequest {
  readonly action: string;
  readonly resource: string;
  readonly context: Readonly<Record<string, readonly string[]>>;
}

/** Thrown for policy syntax that the lab cannot evaluate; a guess could be laxer than AWS. */
export class UnsupportedPolicyError extends Error {}

const toStringList = (value: unknown): string[] =>
  value === undefined ? [] : (Array.isArray(value) ? value : [value]).map((item) => String(item));

function parsePrincipals(principal: unknown): string[] {
  if (typeof principal === "string") return [principal];
  return Object.entries(principal as Record<string, unknown>).flatMap(([kind, value]) =>
    toStringList(value).map((name) => (kind === "Service" ? `service:${name}` : name)),
  );
}

const supportedStatementFields = new Set([
  "Sid",
  "Effect",
  "Principal",
  "Action",
  "NotAction",
  "Resource",
  "NotResource",
  "Condition",
]);

export function parseIamPolicy(text: string): ParsedPolicyStatement[] {
  const document = JSON.parse(text) as { Statement?: unknown };
  const { Statement: given = [] } = document;
  const statements: unknown[] = Array.isArray(given) ? given : [given];
  return (statements as Record<string, unknown>[]).map((statement) => {
    const unknown = Object.keys(statement).find((field) => !supportedStatementFields.has(field));
    if (unknown !== undefined) throw new UnsupportedPolicyError(`policy element ${unknown}`);
    const {
      Effect,
      Principal,
      Action,
      NotAction,
      Resource,
      NotResource,
      Condition: conditions,
    } = statement;
    if (Effect !== "Allow" && Effect !== "Deny")
      throw new UnsupportedPolicyError(`Effect ${String(Effect)}`);
    return {
      sid: statement["Sid"] === undefined ? "" : toStringList(statement["Sid"]).join(),
      effect: Effect,
      actions: toStringList(Action),
      ...(NotAction === undefined ? {} : { notActions: toStringList(NotAction) }),
      ...(Principal === undefined ? {} : { principals: parsePrincipals(Principal) }),
      ...(Resource === undefined ? {} : { resources: toStringList(Resource) }),
      ...(NotResource === undefined ? {} : { notResources: toStringList(NotResource) }),
      conditions: Object.entries(
        (conditions ?? {}) as Record<string, Record<string, unknown>>,
      ).flatMap(([operator, keys]) =>
        Object.entries(keys).map(([key, values]) => ({
          operator,
          key: key.toLowerCase(),
          values: toStringList(values),
        })),
      ),
    };
  });
}

/** Matches IAM's wildcards: "*" for any text, "?" for one character. */
export function matchesWildcard(pattern: string, text: string, ignoreCase = false): boolean {
  const source = pattern
    .replace(/[.+^${}()|[\]\\]/g, "\\$&")
    .replace(/\*/g, "[\\s\\S]*")
    .replace(/\?/g, "[\\s\\S]");
  return new RegExp(`^${source}$`, ignoreCase ? "i" : "").test(text);
}

type ConditionComparator = (value: string, wanted: string) => boolean;

const matchesArnPattern: ConditionComparator = (value, wanted) => {
  const parts = value.split(":");
  const patterns = wanted.split(":");
  // The resource part of an ARN may itself contain colons.
  const tail = (all: string[]): string => all.slice(5).join(":");
  return (
    patterns.length >= 6 &&
    parts.length >= 6 &&
    patterns.slice(0, 5).every((pattern, index) => matchesWildcard(pattern, parts[index] ?? "")) &&
    matchesWildcard(tail(patterns), tail(parts))
  );
};

const conditionComparators: Readonly<Record<string, ConditionComparator>> = {
  StringEquals: (value, wanted) => value === wanted,
  StringEqualsIgnoreCase: (value, wanted) => value.toLowerCase() === wanted.toLowerCase(),
  StringLike: (value, wanted) => matchesWildcard(wanted, value),
  Bool: (value, wanted) => value.toLowerCase() === wanted.toLowerCase(),
  ArnEquals: matchesArnPattern,
  ArnLike: matchesArnPattern,
  DateLessThan: (value, wanted) => Date.parse(value) < Date.parse(wanted),
  NumericEquals: (value, wanted) => Number(value) === Number(wanted),
  NumericLessThan: (value, wanted) => Number(value) < Number(wanted),
  NumericLessThanEquals: (value, wanted) => Number(value) <= Number(wanted),
  NumericGreaterThan: (value, wanted) => Number(value) > Number(wanted),
  NumericGreaterThanEquals: (value, wanted) => Number(value) >= Number(wanted),
};

const negatedConditionOperators: Readonly<Record<string, string>> = {
  StringNotEquals: "StringEquals",
  StringNotEqualsIgnoreCase: "StringEqualsIgnoreCase",
  StringNotLike: "StringLike",
  ArnNotEquals: "ArnEquals",
  ArnNotLike: "ArnLike",
  NumericNotEquals: "NumericEquals",
};

function substitutePolicyVariables(
  value: string,
  context: IamAccessRequest["context"],
): string | undefined {
  const known = (name: string): string | undefined =>
    ["*", "?", "$"].includes(name) ? name : context[name.toLowerCase()]?.[0];
  const names = [...value.matchAll(/\$\{([^}]*)\}/g)].map(([, name = ""]) => name);
  return names.some((name) => known(name) === undefined)
    ? undefined
    : value.replace(/\$\{([^}]*)\}/g, (_, name: string) => known(name) ?? "");
}

function evaluateCondition(
  condition: ParsedPolicyCondition,
  context: IamAccessRequest["context"],
): boolean {
  const given = context[condition.key];
  if (condition.operator === "Null") {
    const absent = given === undefined || given.length === 0;
    return condition.values.some((value) => (value === "true") === absent);
  }
  const match = /^(?:(ForAnyValue|ForAllValues):)?(\w+?)(IfExists)?$/.exec(condition.operator);
  const [, quantifier, name = "", ifExists] = match ?? [];
  const negated = negatedConditionOperators[name] !== undefined;
  const compare = conditionComparators[negatedConditionOperators[name] ?? name];
  if (compare === undefined)
    throw new UnsupportedPolicyError(`condition operator ${condition.operator}`);
  if (given === undefined || given.length === 0) {
    return (
      ifExists !== undefined ||
      quantifier === "ForAllValues" ||
      (negated && quantifier === undefined)
    );
  }
  const wanted = condition.values
    .map((value) => substitutePolicyVariables(value, context))
    .filter((value) => value !== undefined);
  const one = (value: string): boolean => wanted.some((item) => compare(value, item)) !== negated;
  return quantifier === "ForAllValues" ? given.every(one) : given.some(one);
}

/** Whether a statement's action, resource and conditions match a request; ignores principals. */
export function statementApplies(
  statement: ParsedPolicyStatement,
  request: IamAccessRequest,
): boolean {
  const { notActions } = statement;
  const action =
    notActions === undefined
      ? statement.actions.some((pattern) => matchesWildcard(pattern, request.action, true))
      : !notActions.some((pattern) => matchesWildcard(pattern, request.action, true));
  const matchesResource = (pattern: string): boolean => {
    const text = substitutePolicyVariables(pattern, request.context);
    return text !== undefined && matchesWildcard(text, request.resource);
  };
  return (
    action &&
    (statement.resources?.some(matchesResource) ?? true) &&
    statement.notResources?.some(matchesResource) !== true &&
    statement.conditions.every((condition) => evaluateCondition(condition, request.context))
  );
}

/** Evaluates statements for a request. An explicit deny wins; "silent" means that none applies. */
export function evaluatePolicy(
  statements: readonly ParsedPolicyStatement[],
  request: IamAccessRequest,
): "allow" | "deny" | "silent" {
  const about = statements.filter((statement) => statementApplies(statement, request));
  if (about.some(({ effect }) => effect === "Deny")) return "deny";
  return about.length > 0 ? "allow" : "silent";
}
