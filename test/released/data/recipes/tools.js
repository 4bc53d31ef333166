/** What the rows of `table.js` share. */
import { setTimeout as sleep } from 'node:timers/promises';

export const HOUR_MS = 3_600_000;

/** The recipes of every release are written at the first date, and read at the other two. */
export const DATES = {
  write: new Date('2027-01-01T12:10Z'),
  soon: new Date('2027-01-01T12:15Z'),
  later: new Date('2027-01-01T14:15Z'),
};

/** Sets the wall clock of the servers and clients in this process. It runs on from there. @returns what undoes it */
export function setDate(date) {
  const { now } = Date;
  const aheadMs = date - now();
  Date.now = () => now() + aheadMs;
  return () => {
    Date.now = now;
  };
}

/** For writers, which run without a test runner. Waits until what `read` returns has these fields. */
export async function until(read, fields) {
  const end = performance.now() + 60_000;
  for (; ; await sleep(10)) {
    const found = await read();
    if (Object.entries(fields).every(([name, value]) => found?.[name] === value)) return;
    if (performance.now() > end) throw new Error(`${JSON.stringify(found)} lacks ${JSON.stringify(fields)}`);
  }
}

/** Gives a worker the time to start what it must not start. */
export const aWhile = () => sleep(500);

export const forEver = () => new Promise(() => undefined);

/** A failure that a row wants. Every other error that a client reports fails the test. */
export const planned = (error) => Object.assign(error, { stack: 'the stack', code: 'PLANNED' });

export const upTo = (length) => Array.from({ length }, (_, number) => number);

/** As `contents.json` has it. */
export const toPlain = (value) => JSON.parse(JSON.stringify(value));

export const TRACE = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' };

/** Ends a client as a crash does. Its session goes first, so that `close` can give nothing back. */
export const die = (client) => Promise.all([client.zookeeper.close(), client.close({ timeoutMs: 0 })]);
