/**
 * How the cluster record says that a generation's raft log begins at a raised index.
 *
 * A password login's token ends in the raft index of that login, and etcd waits for this index
 * before it looks at the token. In a restored log that began at 1 again, requests with an earlier
 * token would hang instead of being refused, and their clients would never log in again.
 *
 * The index is a suffix of the record's `--initial-cluster-token`, because the agents of 0.6.0
 * refuse a record with a new field.
 */

/** Appends the index of the generation's first snapshot to its cluster token. */
export function appendRaisedIndex(token: string, index: number | undefined): string {
  return index === undefined ? token : `${token}-index-${index}`;
}

/** Undefined if the generation's log begins as etcd or etcdutl has made it. */
export function parseRaisedIndex(token: string): number | undefined {
  const digits = /-index-(\d{1,16})$/.exec(token)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
