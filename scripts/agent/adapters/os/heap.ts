/** V8's settings for the commands that read a log or a database beside etcd. */

/**
 * Keeps the heap small: by default V8 lets it grow to four times the live data before collecting
 * garbage. `--optimize-for-size` would do that too, but doubles the time. With pretenuring, V8
 * would mistake the log's requests for long-lived objects.
 */
export const replayV8Flags: readonly string[] = [
  "--heap-growing-percent=30",
  "--no-allocation-site-pretenuring",
];
