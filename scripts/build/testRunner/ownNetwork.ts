/** A command prefix that runs the rest in a new network namespace, where downloads do not work. */
export const ownNetworkPrefix = [
  "unshare",
  "--net",
  "sh",
  "-c",
  'ip link set lo up && exec "$@"',
  "sh",
] as const;
