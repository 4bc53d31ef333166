import { expect, it } from 'vitest';
import { JuteReader } from 'zookeeper-protocol-ts';
import { Database } from '../database.ts';
import { recordOf } from '../storage/txn-log.fixture.ts';
import { Batch } from '../zab/batch.ts';
import { batch, proposal } from '../zab/zab.fixture.ts';
import { catchingUp, throughHooks } from './batch-consumer.ts';

const NAMES = ['onAsked', 'onAppended', 'onDeliver', 'onSyncCompleted'];

it('applies all of a batch without clients', () => {
  const database = new Database();
  const packets = [1n, 2n].map((zxid) => Batch.of({ zxid, bytes: recordOf(zxid) }).bytes);
  catchingUp({ database }).onDeliver(new Batch(Buffer.concat(packets), 2));
  expect(database.lastZxid).toBe(2n);
});

it.each(NAMES)('calls the hooks for each write if a subclass overrides %s', (overridden) => {
  const calls = [];
  const hook =
    (name) =>
    (...values) =>
      calls.push([name, ...values]);
  const base = Object.fromEntries(NAMES.map((name) => [name, hook(name)]));
  expect(throughHooks(Object.create(base), base)).toBeUndefined();
  const consumer = throughHooks({ ...base, [overridden]: hook(overridden) }, base);
  consumer.onAsked(7, [{ cxid: 1, body: new JuteReader(Buffer.from('a')) }]);
  consumer.onAppended(batch(1, 1, 2));
  consumer.onDeliver(batch(1, 1, 2));
  consumer.onSyncCompleted(3);
  expect(calls).toEqual([
    ['onAsked', 7, { cxid: 1, body: Buffer.from('a') }],
    ['onAppended', proposal(1, 1)],
    ['onAppended', proposal(1, 2)],
    ['onDeliver', proposal(1, 1)],
    ['onDeliver', proposal(1, 2)],
    ['onSyncCompleted', 3],
  ]);
});
