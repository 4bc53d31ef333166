/**
 * Limits the values of labels. A program with a lock for each user must not fill its own memory, or Prometheus, with
 * series. A monitoring system remembers each series that it has seen, so a value never gives up its place.
 */
import { getOrCreate } from 'zookeeper-client-ts/internal';

const LABEL_VALUES_MAX = 100;

/** Each has its own limit, so that many locks can't crowd out an election. */
export type LabelFamily = 'lock' | 'leadership' | 'queue' | 'shards' | 'error';

/** Returns the value if it has a place, and otherwise `other`. */
export type LabelLimit = (family: LabelFamily, value: string) => string;

type Places = Partial<Record<LabelFamily, Set<string>>>;

/** By registry or meter provider. The places outlast an adapter, and all copies of this package share them. */
const PLACES = Symbol.for('curator-ts.label-places');
const shared: { [PLACES]?: WeakMap<object, Places> } = globalThis as object;

export function labelLimitOf(destination: object): LabelLimit {
  shared[PLACES] ??= new WeakMap();
  const places = getOrCreate(shared[PLACES], destination, () => ({}));
  return (family, value) => {
    places[family] ??= new Set();
    const values = places[family];
    if (values.size < LABEL_VALUES_MAX) values.add(value);
    return values.has(value) ? value : 'other';
  };
}
