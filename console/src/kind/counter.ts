import { nameOf } from 'zookeeper-client-ts';
import { groupNames } from '../site/child-names.ts';
import type { Found, Kind } from '../site/kind.ts';
import { NOBODY, type Site } from '../site/site.ts';
import { textOf } from '../znode/content.ts';
import { looksSecret, MASK } from '../znode/secrets.ts';

export const counter: Kind = {
  name: 'counter',
  recognize,
  // The value changes too often for a line each. It has a chart.
  headlineOf: () => 'It is a counter now',
  stateOf: ({ value }) => `this counter stands at ${value}`,
};

/** kazoo stores a decimal number, as many settings do. It counts as a counter by its path, or after this many writes. */
const DECIMAL_COUNTER = { path: /(?<![a-z])count|counter|sequence/i, writes: 10 };

function recognize({ path, stat, znode: { data, children } }: Site): Found | undefined {
  if (data === undefined || children.length > 0) return undefined;
  if (groupNames([nameOf(path)]).items.length > 0) return undefined;
  const found = (variant: string, value: unknown): Found => ({
    ...NOBODY,
    variant,
    isGuess: true,
    value: looksSecret(path) ? MASK : String(value),
    changedAt: stat.mtime,
    totals: { added: stat.version, removed: 0 },
  });
  const text = textOf(data);
  if (text === undefined && data.length === 8) return found('64-bit counter', data.readBigInt64BE());
  if (text === undefined) return data.length === 4 ? found('32-bit counter', data.readInt32BE()) : undefined;
  const isCounted = DECIMAL_COUNTER.path.test(path) || stat.version >= DECIMAL_COUNTER.writes;
  return isCounted && /^-?\d{1,30}(\.\d{1,30})?$/.test(text) ? found('kazoo Counter', text) : undefined;
}
