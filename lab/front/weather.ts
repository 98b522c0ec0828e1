/**
 * The lab's "weather" imitates the AWS API on a bad day: it throttles calls, returns errors for
 * calls that have succeeded, gives machines stale reads, and is slow to release terminated
 * instances and detached volumes. Off unless a seed is set.
 */

import { createHash } from "node:crypto";
import type { HttpResponse, AwsApiCall, AwsServiceName } from "./call.ts";
import { AwsApiError } from "./errors.ts";
import type { MeasuredAwsDelays } from "./measuredDelays.ts";

/** A service is healthy or degraded for one window at a time. SDKs retry for a second or two. */
const throttlingWindowMs = 3000;

/** The share of time windows in which a service is degraded, and of the calls it then refuses. */
const throttlingProbabilities = { stretches: 0.2, calls: 0.6 };

/** The share of S3 puts that succeed but return an error while S3 is degraded. */
const lostPutResponseRate = 0.2;

/** How long reads may be stale, unless measured on AWS. EC2 documents seconds to minutes. */
const defaultStaleReadMs = 2500;

/** Injected capacity shortages: each window length, and the share of windows without capacity. */
const capacityShortageWindows = [
  { stretchMs: 30_000, without: 0.25 },
  { stretchMs: 120_000, without: 0.02 },
];

/** The longest that a powered-off instance keeps its attachments, or a detached volume is busy. */
const maxResourceReleaseDelayMs = 12_000;

/**
 * For how long after versioning is enabled S3 may return 404 for new objects (ms, by caller), and
 * for what share of them. AWS says 15 minutes; docs/lab.md explains why Pulumi gets less.
 */
const newBucketInconsistency = { role: 15 * 60_000, admin: 30_000, objects: 0.3 };

/** Each service's throttling error. */
const throttlingErrorByService: Readonly<
  Record<AwsServiceName, readonly [code: string, status: number]>
> = {
  ec2: ["RequestLimitExceeded", 503],
  autoscaling: ["Throttling", 400],
  elasticloadbalancing: ["Throttling", 400],
  iam: ["Throttling", 400],
  sts: ["Throttling", 400],
  monitoring: ["ThrottlingException", 400],
  sns: ["Throttling", 400],
  kms: ["ThrottlingException", 400],
  ssm: ["ThrottlingException", 400],
  s3: ["SlowDown", 503],
  route53: ["Throttling", 400],
  servicequotas: ["TooManyRequestsException", 400],
};

/** The operations whose new ids reach machines only after a delay, with EC2's error until then. */
const eventuallyConsistentCreations: Readonly<Record<string, { tag: string; code: string }>> = {
  CreateVolume: { tag: "volumeId", code: "InvalidVolume.NotFound" },
};

/**
 * The user agent of calls that inject a fault. They are never throttled, so the fault is on time.
 */
export const faultInjectorUserAgent = "lab-fault";

/** Hashes its arguments to a value from 0 to 1: a reproducible random number. */
export function seededRandom(...words: readonly (number | string)[]): number {
  return createHash("sha256").update(words.join(" ")).digest().readUInt32BE() / 2 ** 32;
}

/** Injects AWS's random failures. The same seed and the same calls give the same failures. */
export class ApiFaultInjector {
  /** If set, every launch fails for lack of capacity, with or without a seed. */
  refusesLaunches = false;
  private seed: number | undefined;
  private calls = 0;
  private readonly now: () => number;
  private readonly lagMs: number;
  private readonly recentlyCreated = new Map<string, { at: number; code: string }>();
  private readonly lastResponses = new Map<string, { at: number; answer: HttpResponse }>();
  /** When versioning was enabled, by bucket. */
  private readonly versioned = new Map<string, number>();
  /** Until when an S3 object stays invisible, or an instance or volume stays in use, by id. */
  private readonly pendingUntil = new Map<string, number>();

  /** @param now the clock, in milliseconds; tests pass their own */
  constructor(
    now: () => number = Date.now,
    { lagMs = defaultStaleReadMs }: MeasuredAwsDelays = {},
  ) {
    this.now = now;
    this.lagMs = lagMs;
  }

  /** Starts over with a new seed; undefined turns the failures off. */
  set(seed: number | undefined): void {
    this.seed = seed;
    this.recentlyCreated.clear();
    this.lastResponses.clear();
    this.pendingUntil.clear();
  }

  /** Runs a call, and injects throttling, errors or a stale response as the seed dictates. */
  async runWithFaults(
    call: AwsApiCall,
    perform: () => Promise<HttpResponse>,
  ): Promise<HttpResponse> {
    const { seed } = this;
    const isFault = String(call.request.headers["user-agent"]).includes(faultInjectorUserAgent);
    const now = this.now();
    const bucket = call.params.text("Bucket") ?? "";
    if (call.operation === "CreateBucket") this.versioned.delete(bucket);
    if (call.operation === "PutBucketVersioning") this.versioned.set(bucket, now);
    if (this.refusesLaunches && call.operation === "RunInstances")
      throw insufficientCapacityError();
    if (seed === undefined || isFault) return perform();
    this.calls += 1;
    const draw = (what: string): number => seededRandom(seed, what, this.calls);
    if (call.caller.kind === "service") {
      this.checkCapacity(seed, now, call);
      return perform();
    }
    const isDegraded =
      seededRandom(seed, call.service, Math.floor(now / throttlingWindowMs)) <
      throttlingProbabilities.stretches;
    if (isDegraded && draw("refused") < throttlingProbabilities.calls)
      throw transientApiError(call.service, draw("kind"));
    const isMachine = call.caller.kind === "role";
    if (isMachine && call.service !== "s3") this.checkIds(now, call);
    this.checkPending(now, call);
    const staleReadKey = isMachine ? getStaleReadKey(call) : undefined;
    const before = staleReadKey === undefined ? undefined : this.lastResponses.get(staleReadKey);
    if (before !== undefined && now - before.at < this.lagMs && draw("stale") < 0.5)
      return before.answer;
    // Eventual consistency: a search by tag misses a resource that was just created.
    if (
      before !== undefined &&
      this.recentlyCreated.size > 0 &&
      staleReadKey?.includes("=tag%3A") === true
    )
      return before.answer;
    const response = await perform();
    const isFresh =
      now - (this.versioned.get(bucket) ?? -Infinity) < newBucketInconsistency[call.caller.kind];
    if (
      response.status < 400 &&
      call.operation === "PutObject" &&
      isFresh &&
      draw("hidden") < newBucketInconsistency.objects
    ) {
      this.pendingUntil.set(formatObjectPath(call), this.now() + this.lagMs);
    }
    if (call.operation === "DetachVolume") {
      this.pendingUntil.set(
        call.params.text("VolumeId") ?? "",
        now + maxResourceReleaseDelayMs * draw("detach"),
      );
    }
    if (staleReadKey !== undefined)
      this.lastResponses.set(staleReadKey, { at: now, answer: response });
    this.recordCreatedId(now, call, response);
    if (isDegraded && call.operation === "PutObject" && draw("lost") < lostPutResponseRate) {
      throw internalServerError(call.service);
    }
    return response;
  }

  /** Returns an object's replication delay; S3 documents seconds to minutes. */
  copyDelayMs(object: string): number {
    const { seed } = this;
    return seed === undefined ? 50 : 1000 + 9000 * seededRandom(seed, "copy", object);
  }

  /**
   * Whether EC2 still reports a powered-off instance as shutting-down, timed from the first query.
   */
  isStillShuttingDown(instanceId: string): boolean {
    const { seed } = this;
    if (seed === undefined) return false;
    const until =
      this.pendingUntil.get(instanceId) ??
      this.now() + maxResourceReleaseDelayMs * seededRandom(seed, "linger", instanceId);
    this.pendingUntil.set(instanceId, until);
    return this.now() < until;
  }

  /** Refuses calls for an object that is not visible yet, or a volume that is still detaching. */
  private checkPending(now: number, call: AwsApiCall): void {
    const isPending = (what: string): boolean => now < (this.pendingUntil.get(what) ?? 0);
    if (/^(Get|Head)Object$/.test(call.operation) && isPending(formatObjectPath(call))) {
      throw new AwsApiError("NoSuchKey", "The specified key does not exist.", 404);
    }
    const volumeId = call.params.text("VolumeId") ?? "";
    if (/^(Attach|Delete)Volume$/.test(call.operation) && isPending(volumeId)) {
      throw new AwsApiError("VolumeInUse", `${volumeId} is still attached to an instance`);
    }
  }

  /** Fails a launch during an injected capacity shortage. */
  private checkCapacity(seed: number, now: number, { operation, params }: AwsApiCall): void {
    if (operation !== "RunInstances") return;
    const subject = params.text("LaunchTemplate.LaunchTemplateId") ?? "";
    const isShort = capacityShortageWindows.some(
      ({ stretchMs: length, without }) =>
        seededRandom(seed, "capacity", subject, Math.floor(now / length)) < without,
    );
    if (isShort) throw insufficientCapacityError();
  }

  /** Fails a call that names a new resource which is not visible to machines yet. */
  private checkIds(now: number, { request }: AwsApiCall): void {
    const body = request.body.toString("latin1");
    for (const [id, { at, code }] of this.recentlyCreated) {
      if (now - at > this.lagMs) this.recentlyCreated.delete(id);
      else if (body.includes(id)) throw new AwsApiError(code, `The id '${id}' does not exist.`);
    }
  }

  private recordCreatedId(
    now: number,
    { operation, caller }: AwsApiCall,
    response: HttpResponse,
  ): void {
    const made = eventuallyConsistentCreations[operation];
    if (made === undefined || caller.kind !== "role") return;
    const id = RegExp(`<${made.tag}>([^<]+)<`).exec(response.body.toString("latin1"))?.[1];
    if (id !== undefined) this.recentlyCreated.set(id, { at: now, code: made.code });
  }
}

/** Returns the cache key of a describe call that may get a stale response; undefined for others. */
function getStaleReadKey({ caller, service, operation, request }: AwsApiCall): string | undefined {
  const isListing = /^Describe/.test(operation) && (service === "ec2" || service === "autoscaling");
  return isListing ? JSON.stringify([caller, request.body.toString("latin1")]) : undefined;
}

function formatObjectPath({ params }: AwsApiCall): string {
  return `${params.text("Bucket") ?? ""}/${params.text("Key") ?? ""}`;
}

function insufficientCapacityError(): AwsApiError {
  return new AwsApiError(
    "InsufficientInstanceCapacity",
    "We currently do not have sufficient capacity in the Availability Zone you requested. Our system will be working on provisioning additional capacity.",
    500,
  );
}

function internalServerError(service: AwsServiceName): AwsApiError {
  const code = service === "s3" || service === "ec2" ? "InternalError" : "InternalFailure";
  return new AwsApiError(code, "We encountered an internal error. Please try again.", 500);
}

function transientApiError(service: AwsServiceName, kind: number): AwsApiError {
  if (kind < 0.3) return internalServerError(service);
  const [code, status] = throttlingErrorByService[service];
  return new AwsApiError(code, "Please reduce your request rate.", status);
}
