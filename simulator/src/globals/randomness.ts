/** `Math.random`, and the random bytes, numbers and ids of `crypto`. Node still checks the arguments. */
import crypto from 'node:crypto';
import { randomUuid } from 'zookeeper-client-ts/internal';
import { currentGuest, type Guest } from '../guest/guest.ts';
import { type Call, wrap, wrapEverywhere } from './wrap.ts';

/** These libraries draw many bytes at once, and keep them for later ids. */
const POOLING_LIBRARY = /[\\/](nanoid|uuid)[\\/]|\bfillPool\b/;
/** nanoid 6 keeps its pool where we can't empty it. It gets real bytes, so that its refills don't shift a run's other draws. */
const HIDDEN_POOL = /\bfillRandom \(.*[\\/]nanoid[\\/]/;
const POOL_BYTES_MIN = 128;
const pools = new Set<object>();

export function wrapRandomness(): void {
  const webCrypto: object = Object.getPrototypeOf(crypto.webcrypto);
  wrap(Math, 'random', (guest) => guest.random.next());
  wrapEverywhere(webCrypto, 'getRandomValues', fill);
  wrapEverywhere(crypto, 'randomFillSync', fill);
  wrap(crypto, 'randomFill', (guest, call) =>
    orCallBack(guest, call, (args) => Reflect.apply(crypto.randomFillSync, crypto, args)),
  );
  wrap(crypto, 'randomBytes', (guest, call) =>
    orCallBack(guest, call, (args) => overwrite(guest, call.real(args), [])),
  );
  wrap(crypto, 'randomInt', (guest, call) =>
    orCallBack(guest, call, (args) => {
      call.real(args);
      const [min = 0, max = 0] = (args[1] === undefined ? [0, args[0]] : args).map(Number);
      return min + Math.floor(guest.random.next() * (max - min));
    }),
  );
  for (const holder of [crypto, webCrypto])
    wrap(holder, 'randomUUID', (guest) => randomUuid(() => guest.random.next()));
}

/**
 * Makes the libraries draw new bytes. Otherwise a run would use those of an earlier one, and real code would get
 * predictable ids. Their position in the pool is out of reach, but they refill a pool that seems too short.
 */
export function spendRandomPools(): void {
  for (const pool of pools) Object.defineProperty(pool, 'length', { value: 0, configurable: true });
  pools.clear();
}

function fill({ args, real, frames }: Call): unknown {
  if (currentGuest() !== undefined && HIDDEN_POOL.test(frames()[0] ?? '')) return real();
  const [target, ...range] = args;
  const isLarge = ArrayBuffer.isView(target) && target.byteLength >= POOL_BYTES_MIN;
  if (isLarge && (pools.has(target) || POOLING_LIBRARY.test(frames()[0] ?? ''))) {
    Reflect.deleteProperty(target, 'length');
    pools.add(target);
  }
  const filled = real();
  const guest = currentGuest();
  return guest === undefined ? filled : overwrite(guest, filled, range);
}

/** @param target what Node has accepted and filled: a buffer, or a view of one */
function overwrite(guest: Guest, target: unknown, [offset = 0, count]: readonly unknown[]): unknown {
  const bytes = ArrayBuffer.isView(target)
    ? new Uint8Array(target.buffer, target.byteOffset, target.byteLength)
    : new Uint8Array(target as ArrayBuffer);
  const unit = Number(Reflect.get(Object(target), 'BYTES_PER_ELEMENT') ?? 1);
  const start = Number(offset) * unit;
  bytes.set(guest.random.bytes(count === undefined ? bytes.length - start : Number(count) * unit), start);
  return target;
}

/** Returns the result, or passes it to the last argument if that is a callback. */
function orCallBack(guest: Guest, { args }: Call, draw: (args: unknown[]) => unknown): unknown {
  const callback = args.at(-1);
  if (typeof callback !== 'function') return draw(args);
  const result = draw(args.slice(0, -1));
  guest.after(0, () => callback(null, result));
  return undefined;
}
