/** Computes a value once, when it is first needed; a failure is not remembered. */
export function memoizeAsync<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => {
    made ??= make().catch((error: unknown) => {
      made = undefined;
      throw error;
    });
    return made;
  };
}

/** Shares a read while it is under way, and its value for `keepMs` more; a failure is not kept. */
export function cacheAsync<T>(read: () => Promise<T>, keepMs: number): () => Promise<T> {
  let [last, expiresAt]: [Promise<T> | undefined, number] = [undefined, 0];
  return () => {
    if (last === undefined || performance.now() >= expiresAt) {
      [last, expiresAt] = [read(), Infinity];
      last.then(
        () => (expiresAt = performance.now() + keepMs),
        () => (expiresAt = 0),
      );
    }
    return last;
  };
}
