/** Avoids the cost of the Pulumi SDK's stack traces. Traces of errors are not affected. */

import { createRequire } from "node:module";

/** The SDK's internal module that watches for promises that never resolve. */
interface LeakDetector {
  debugPromiseLeaks?: boolean;
  debuggablePromise?: ((...args: unknown[]) => unknown) & { isTraceless?: true };
}

/**
 * The SDK formats a stack trace for each of its promises, but prints one only under
 * PULUMI_DEBUG_PROMISE_LEAKS. Without that variable, this leaves those traces empty.
 */
export function skipPromiseTraces(): void {
  const detector = loadLeakDetector();
  const track = detector.debuggablePromise;
  if (track === undefined || track.isTraceless || detector.debugPromiseLeaks !== false) return;
  const trackWithoutTrace = (...args: unknown[]): unknown => {
    const limit = Error.stackTraceLimit;
    // V8 captures nothing while the limit is not a number.
    Reflect.set(Error, "stackTraceLimit", undefined);
    try {
      return track(...args);
    } finally {
      Error.stackTraceLimit = limit;
    }
  };
  detector.debuggablePromise = Object.assign(trackWithoutTrace, { isTraceless: true } as const);
}

function loadLeakDetector(): LeakDetector {
  try {
    return createRequire(import.meta.filename)("@pulumi/pulumi/runtime/debuggable") as LeakDetector;
  } catch {
    // Another version of the SDK is only slower.
    return {};
  }
}

/**
 * Runs synchronous code with source-mapped stack traces turned off. The SDK formats a trace for
 * every resource, and source maps make that several times slower.
 */
export function withoutSourceMaps<Result>(work: () => Result): Result {
  const formatter: unknown = Reflect.get(Error, "prepareStackTrace");
  Reflect.set(Error, "prepareStackTrace", undefined);
  try {
    return work();
  } finally {
    Reflect.set(Error, "prepareStackTrace", formatter);
  }
}
