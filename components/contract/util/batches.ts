/** Limits how many calls run at once. */

/** Maps `batchSize` items at a time, and keeps their order. No batch begins after a failure. */
export async function mapInBatches<Item, Result>(
  items: readonly Item[],
  batchSize: number,
  mapItem: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += batchSize) {
    results.push(...(await Promise.all(items.slice(at, at + batchSize).map(mapItem))));
  }
  return results;
}
