/** The one way to split work into requests. */

export interface BatchLimits<Item> {
  /** Default: 1, so that `weightMax` counts items. */
  readonly weightOf?: (item: Item) => number;
  readonly weightMax: number;
  /** No two items of a batch have a key in common. */
  readonly keysOf?: (item: Item) => readonly string[];
}

/** Splits items into batches, in their order. An item that exceeds a limit goes alone. */
export function* toBatches<Item>(items: Iterable<Item>, limits: BatchLimits<Item>): Generator<Item[], undefined> {
  const { weightOf, weightMax, keysOf } = limits;
  const taken = new Set<string>();
  let batch: Item[] = [];
  let weight = 0;
  for (const item of items) {
    const itemWeight = weightOf?.(item) ?? 1;
    const keys = keysOf?.(item) ?? [];
    const fits = weight + itemWeight <= weightMax;
    if (batch.length > 0 && (!fits || keys.some((key) => taken.has(key)))) {
      yield batch;
      batch = [];
      weight = 0;
      taken.clear();
    }
    batch.push(item);
    weight += itemWeight;
    for (const key of keys) taken.add(key);
  }
  if (batch.length > 0) yield batch;
}
