/** Imitates IAM's eventual consistency. */

import type { Call } from "../call.ts";

/** Milliseconds until other services see a new IAM resource. On AWS it is some ten seconds; programs must wait for either. */
const usualDelay = 1000;

/** New IAM resources: other services do not see them yet, and refuse them as if they did not exist. */
export class Propagation {
  private readonly known = new Map<string, number>();
  private readonly now: () => number;

  /** @param now milliseconds, of a clock that only grows */
  constructor(now: () => number = () => performance.now()) {
    this.now = now;
  }

  /** Called after every change. */
  changed({ service, operation, params }: Call): void {
    if (service !== "iam" || !/^(Create|AddRoleTo)/.test(operation)) return;
    const name = params.text("InstanceProfileName") ?? params.text("RoleName") ?? "";
    this.known.set(name, this.now() + usualDelay);
  }

  /** Whether other services see a role or an instance profile with this name, if there is one. */
  isOver(name: string): boolean {
    return (this.known.get(name) ?? 0) <= this.now();
  }
}
