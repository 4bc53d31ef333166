import { expect, it, vi } from 'vitest';
import { EventSource } from './event-source.ts';

it('off undoes one call of on, and only for its event', () => {
  const source = new EventSource();
  const listener = vi.fn();
  source.on('a', listener);
  const removeSecond = source.on('a', listener);
  source.on('b', listener);
  source.off('a', listener);
  removeSecond();
  source.off('a', () => undefined);
  source.emit('a', 1);
  source.emit('b', 2);
  expect(listener.mock.calls).toEqual([[1], [2]]);
});

it('a listener of once runs once, also if it causes the event, and its rejection is reported', async () => {
  const report = vi.fn();
  const source = new EventSource(undefined, report);
  source.once('a', async (value) => {
    source.emit('a', 'second');
    throw value;
  });
  await source.emitAndWait('a', 'first');
  expect([report.mock.calls, source.has('a')]).toEqual([[['first']], false]);
});

it.each(['once', 'addListener', 'off', 'removeListener'])('%s refuses a listener that is no function', (method) => {
  expect(() => new EventSource()[method]('a')).toThrow('not a function');
});
