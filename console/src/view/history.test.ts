import { expect, it } from 'vitest';
import { Znode } from 'zookeeper-client-ts';
import { MISSING } from '../znode/summary.ts';
import { History } from './history.ts';

it('gives a busy znode one line in ten seconds, until it calms down', () => {
  const history = new History(Object(), () => undefined);
  const summaryAt = (version: number) => ({ ...MISSING, stat: Znode.of('/a', '', { version }).stat });
  let version = 0;
  const linesOfPeriod = (writes: number): string[] => {
    const { cursor } = history;
    for (let count = 0; count < writes; count++)
      history.onRead('/a', summaryAt(version), summaryAt(++version), () => undefined);
    for (let second = 0; second < 10; second++) history.tick();
    return history.since(cursor).map(({ text }) => text);
  };
  expect(linesOfPeriod(20).slice(4)).toEqual(['Data changed: version 5, 0 B', 'In 10 s: 15 writes']);
  expect(linesOfPeriod(20)).toEqual(['In 10 s: 20 writes']);
  expect(linesOfPeriod(0)).toEqual([]);
  expect(linesOfPeriod(1)).toEqual(['Data changed: version 41, 0 B']);
});

it('drops old lines, and tells a page that has missed them', () => {
  const history = new History(Object(), () => undefined);
  const { cursor } = history;
  for (let line = 0; line < 5000; line++) history.add({ topic: 'znode', text: `${line}` });
  const texts = history.since(cursor).map(({ text }) => text);
  expect(texts).not.toContain('0');
  expect([texts[0], texts.at(-1)]).toEqual([expect.stringContaining('may have missed changes'), '4999']);
});

it('does not count the marks of writes as children that came and went', () => {
  const history = new History(Object(), () => undefined);
  const { cursor } = history;
  const summaryAt = (version: number, cversion: number) => ({
    ...MISSING,
    stat: Znode.of('/a', '', { version, cversion }).stat,
  });
  // An update, an attempt that was overtaken, and a folder whose child came and went.
  history.onRead('/a', summaryAt(0, 0), summaryAt(1, 4), () => undefined);
  history.onRead('/a', summaryAt(1, 4), summaryAt(1, 6), () => undefined);
  history.onRead('/b', summaryAt(0, 0), summaryAt(0, 2), () => undefined);
  expect(history.since(cursor).map(({ text }) => text)).toEqual([
    'Data changed: version 1, 0 B',
    'One child created, one child deleted',
  ]);
});
