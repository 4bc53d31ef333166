/** Compression and cryptography run in Node's thread pool. They take no simulated time, and end in the order of the calls. */
import { AsyncResource } from 'node:async_hooks';
import crypto from 'node:crypto';
import zlib from 'node:zlib';
import { type Guest, outsideGuests } from '../guest/guest.ts';
import { type Call, functionsOf, wrap } from './wrap.ts';

export function wrapThreadPool(): void {
  for (const holder of [zlib, crypto]) {
    for (const name of functionsOf(holder, /^(?!random).*Sync$/)) wrap(holder, name.replace(/Sync$/, ''), withCallback);
  }
  for (const name of ['sign', 'verify']) wrap(crypto, name, withCallback);
  const subtle: object = Object.getPrototypeOf(crypto.subtle);
  for (const name of functionsOf(subtle)) wrap(subtle, name, withPromise);
}

function withCallback(guest: Guest, { args, real }: Call): unknown {
  const callback = args.at(-1);
  if (typeof callback !== 'function') return real();
  const deliver = AsyncResource.bind((results: unknown[]) => callback(...results));
  return calculate(guest, (done) => real([...args.slice(0, -1), done]), deliver);
}

function withPromise(guest: Guest, { real }: Call): Promise<unknown> {
  return new Promise((resolve) => {
    const start = (done: (result: unknown) => void) => {
      const result = Promise.resolve(real());
      const onSettled = () => done(result);
      result.then(onSettled, onSettled);
    };
    calculate(guest, start, ([result]) => resolve(result));
  });
}

function calculate(
  guest: Guest,
  start: (done: (...results: unknown[]) => void) => void,
  deliver: (results: unknown[]) => void,
): void {
  let results: unknown[] = [];
  // `start` throws for bad arguments, and otherwise calls back later.
  outsideGuests(() =>
    start((...given) => {
      results = given;
      end();
    }),
  );
  const end = guest.realWork.beginCalculation();
  guest.after(0, () => deliver(results));
}
