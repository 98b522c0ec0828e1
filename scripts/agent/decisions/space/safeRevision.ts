/** Decides in which order revisions are tried, if etcd cannot safely compact at the wanted one. */

/**
 * Earlier revisions come first, because they keep more history. Later ones follow, so that a run of
 * unsafe revisions right after the last compaction does not block all further ones.
 */
export function* listCompactionCandidates(
  wanted: bigint,
  { after, upTo }: { readonly after: bigint; readonly upTo: bigint },
): Generator<bigint> {
  for (let revision = wanted; revision > after; revision -= 1n) yield revision;
  for (let revision = wanted + 1n; revision <= upTo; revision += 1n) yield revision;
}
