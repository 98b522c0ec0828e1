/** Saves the time that Pulumi's SDK spends on stack traces that nobody reads. */

/**
 * Runs synchronous code without source maps for its stack traces. The SDK formats a trace for every property of every resource, in case a
 * promise leaks. With source maps, that is a third of the program's processor time.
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
