import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { string, withTrace } from 'zookeeper-recipes-ts';
import { encodeItems } from '../../../recipes/src/queue/item/item-format.ts';
import { delayLabel, idLabel, priorityLabel } from '../../../recipes/src/queue/item/item-names.ts';
import { unwrapTrace } from '../znode/trace.ts';
import { areDueTimes, decodeItem, labelOf } from './queue-item.ts';

const values = ['one', '', 'three'].map((text) => Buffer.from(text));
const attempts = { failed: 2, retryAt: 1_800_000_000_000 };
const crashes = { count: 3, run: 'alone' } as const;
const stored = Buffer.from(encodeItems(values, { attempts, id: 'a/ü', crashes }));
const named = (label: string) => `queue-${label}0000000007`;

it('reads the values and notes that a queue writes, also zipped', () => {
  for (const data of [stored, gzipSync(stored)])
    expect(decodeItem(data)).toEqual({ values, failures: 2, retryAt: attempts.retryAt, id: 'a/ü', crashes: 3 });
  expect(decodeItem(Buffer.from(encodeItems(values, { crashes })))).toEqual({ values, crashes: 3 });
});

it('gives no wrong value for data that is cut off, and throws for no damaged byte', () => {
  for (let at = 0; at < stored.length; at++) {
    expect(decodeItem(stored.subarray(0, at))?.values ?? values).toEqual(values);
    for (const byte of [0, 1, 2, 3, 127, 255]) decodeItem(Buffer.from(stored).fill(byte, at, at + 1));
  }
});

it.each([
  [named(''), false, {}],
  [named(idLabel('order-17')), false, { id: 'order-17' }],
  [named(idLabel('CAFEBABE')), false, { id: 'CAFEBABE' }],
  [named(priorityLabel(-5)), false, { priority: -5 }],
  [named(priorityLabel(2 ** 31 - 1)), false, { priority: 2 ** 31 - 1 }],
  [named(delayLabel(1_800_000_000_000)), true, { dueAt: 1_800_000_000_000 }],
  [named(delayLabel(Number.MAX_SAFE_INTEGER)), true, { dueAt: Number.MAX_SAFE_INTEGER }],
  ['entry-100-0000000007', false, { priority: 100 }],
])('reads the label of %s', (name, isDelayed, label) => {
  expect(labelOf(name, { isDelayed })).toEqual(label);
});

it('takes labels for due times if all are hex, and one is a likely time', () => {
  const [soon, never, id] = [delayLabel(1_800_000_000_000), delayLabel(2 ** 50), idLabel('ann')].map(named);
  const lists = [[soon, never], [never], [soon, id]];
  expect(lists.map((names) => areDueTimes(names, { wereBefore: false }))).toEqual([true, false, false]);
});

it('takes off a trace envelope, and leaves a damaged one on', () => {
  const value = withTrace(string, () => ({ traceparent: '00-1' })).serialize('hey');
  expect(unwrapTrace(value)).toEqual({ payload: Buffer.from('hey'), trace: { traceparent: '00-1' } });
  expect(unwrapTrace(value.subarray(0, 12))).toEqual({ payload: value.subarray(0, 12) });
});
