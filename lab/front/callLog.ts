/** Logs the calls to the lab's AWS API. */

import { appendFileSync } from "node:fs";
import type { AwsApiCall, AwsCaller } from "./call.ts";
import type { IamAccessRequest } from "./iam/evaluate.ts";

export interface ApiCallLogEntry {
  readonly time: string;
  /** The caller: `admin`, `official provider`, `role/<name>/<instance>` or `service/<name>`. */
  readonly caller: string;
  readonly service: string;
  readonly operation: string;
  readonly region: string;
  /** The resource ids and names in the call's parameters. Other values are never logged. */
  readonly resources: readonly string[];
  /** The IAM permissions that a call of a role or of Pulumi needed, with their condition context. */
  readonly needs?: readonly IamAccessRequest[];
  readonly allowed: boolean;
  readonly status: number;
  readonly error?: string;
  readonly milliseconds: number;
}

export function formatCallerName(caller: AwsCaller): string {
  switch (caller.kind) {
    case "admin":
      return caller.by ?? "admin";
    case "role":
      return `role/${caller.roleName}/${caller.instanceId}`;
    case "service":
      return `service/${caller.name}`;
  }
}

/**
 * Parameters that are names or ids of resources. Everything else may be secret and is not recorded.
 */
const resourceIdParamPattern =
  /(^|\.)(?:[A-Za-z]*(?:Id|Ids|Arn|Arns|ARN|Name|Names|GroupName|RoleName|Bucket|Key|Path|HostedZoneId))(\.\d+)?$/;
const unloggedParamPattern =
  /(^|\.)(Tag|Tags|TagSpecification|Filter|Filters)\b|TagKey|ParameterValue/;

export function extractResourceIds(call: AwsApiCall): string[] {
  if (call.service === "s3") {
    const bucket = call.params.text("Bucket");
    const key = call.params.text("Key");
    return bucket === undefined ? [] : [key === undefined ? bucket : `${bucket}/${key}`];
  }
  return call.params
    .entries()
    .filter(([name]) => resourceIdParamPattern.test(name) && !unloggedParamPattern.test(name))
    .map(([, value]) => value)
    .slice(0, 20);
}

/** Keeps the latest API calls in memory, and appends all calls to a file of JSON lines. */
export class ApiCallLog {
  private readonly latest: ApiCallLogEntry[] = [];
  private readonly file: string | undefined;
  private readonly capacity: number;

  constructor(file?: string, capacity = 5000) {
    this.file = file;
    this.capacity = capacity;
  }

  add(entry: ApiCallLogEntry): void {
    this.latest.push(entry);
    if (this.latest.length > this.capacity)
      this.latest.splice(0, this.latest.length - this.capacity);
    if (this.file !== undefined) appendFileSync(this.file, `${JSON.stringify(entry)}\n`);
  }

  /** Returns the calls that are still in memory, oldest first. */
  all(): readonly ApiCallLogEntry[] {
    return this.latest;
  }
}
