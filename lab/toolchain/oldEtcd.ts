/** An etcd older than any that a cluster runs, for tests of moving in. */

/** Of the minor that Debian 12 has. */
export const oldEtcd = {
  name: "etcd",
  version: "3.4.16",
  sha256: "0ecaf7feef2caa0eb0d9f7fb5054c40a54d269167020ec870f8697617361e8a4",
} as const;
