import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners } from 'node:events';
import {
  BehaviorSubject,
  defer,
  EMPTY,
  filter,
  finalize,
  map,
  NEVER,
  Observable,
  of,
  range,
  Subject,
  takeUntil,
  tap,
  throwError,
} from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { askFirst } from '../ownership/ownership.ts';
import { runWork } from './run-work.ts';

const [BUG, REASON] = [new Error('the bug'), new Error('the reason')];
const fail = (): never => {
  throw BUG;
};
const run = (result: unknown, owner = new AbortController()) => runWork(() => result, owner);

/** An Observable of another library: it has no `lift`, and goes on emitting after it was unsubscribed. */
const foreign = (key: PropertyKey, unsubscribe = () => {}) => ({
  [key]() {},
  pipe() {},
  subscribe(observer: { next(value: number): void; complete(): void }) {
    observer.next(1);
    observer.complete();
    observer.next(2);
    return { unsubscribe };
  },
});

describe('a returned Observable', () => {
  it('gives its last value, or undefined, also behind a promise or a thenable', async () => {
    expect(await run(of(1, 2))).toBe(2);
    expect(await run(EMPTY)).toBeUndefined();
    expect(await run(Promise.resolve(of(3)))).toBe(3);
    // biome-ignore lint/suspicious/noThenProperty: it is a thenable
    expect(await run({ then: (resolve: (value: unknown) => void) => resolve(of(4)) })).toBe(4);
    expect(await runWork(() => of(5), undefined)).toBe(5);
  });

  it('may have no signal, and is subscribed before the next microtask', async () => {
    const subject = new Subject<number>();
    const running = runWork(() => subject, undefined);
    subject.next(1);
    subject.complete();
    expect(await running).toBe(1);
  });

  it('may come from another library, and is then unsubscribed once', async () => {
    const unsubscribe = vi.fn();
    expect(await run(foreign('@@observable', unsubscribe))).toBe(1);
    expect(unsubscribe).toHaveBeenCalledOnce();
  });

  it('is found with and without a polyfill of its symbol that comes later', async () => {
    const key = Symbol('observable');
    Object.assign(Symbol, { observable: key });
    onTestFinished(() => void Reflect.deleteProperty(Symbol, 'observable'));
    expect([await run(foreign(key)), await run(of(2))]).toEqual([1, 2]);
  });

  it.each([
    ['an error', throwError(() => BUG)],
    ['an operator that throws', of(1).pipe(map(fail))],
    ['a source that throws', new Observable(fail)],
    ['a subscribe that throws', { ...foreign('@@observable'), subscribe: fail }],
    ['a teardown that throws', foreign('@@observable', fail)],
  ])('throws at %s, and leaves no listener', async (_what, observable) => {
    const owner = new AbortController();
    await expect(run(observable, owner)).rejects.toBe(BUG);
    expect(getEventListeners(owner.signal, 'abort')).toEqual([]);
  });

  it('leaves no listener when it completes', async () => {
    const owner = new AbortController();
    await run(of(1), owner);
    expect(getEventListeners(owner.signal, 'abort')).toEqual([]);
  });

  it.each(['the signal', 'its completion'])('throws what its teardown throws at %s', async (end) => {
    const [owner, subject] = [new AbortController(), new Subject()];
    const running = run(subject.pipe(finalize(fail)), owner);
    if (end === 'the signal') owner.abort(REASON);
    else subject.complete();
    await expect(running).rejects.toMatchObject({ errors: [BUG] });
  });

  it("is subscribed in the work's async context", async () => {
    const storage = new AsyncLocalStorage<string>();
    const store$ = defer(() => of(storage.getStore()));
    const results = storage.run('span', () => [run(store$), run(Promise.resolve(store$))]);
    expect(await Promise.all(results)).toEqual(['span', 'span']);
  });
});

describe('the signal', () => {
  it('unsubscribes at once, and its reason is thrown in place of the last value', async () => {
    const [owner, subject] = [new AbortController(), new BehaviorSubject(1)];
    const running = run(subject, owner);
    expect(subject.observed).toBe(true);
    owner.abort(REASON);
    expect(subject.observed).toBe(false);
    await expect(running).rejects.toBe(REASON);
  });

  it('prevents the subscription if it has fired before', async () => {
    const [owner, subscribe] = [new AbortController(), vi.fn()];
    const running = run(Promise.resolve(new Observable(subscribe)), owner);
    owner.abort(REASON);
    await expect(running).rejects.toBe(REASON);
    expect(subscribe).not.toHaveBeenCalled();
  });

  it('is no return, even if an earlier listener completes the Observable', async () => {
    const [owner, stop] = [new AbortController(), new Subject<void>()];
    owner.signal.addEventListener('abort', () => stop.next());
    const running = run(NEVER.pipe(takeUntil(stop)), owner);
    owner.abort(REASON);
    await expect(running).rejects.toBe(REASON);
  });

  it('stops a synchronous source while it is being subscribed', async () => {
    const owner = new AbortController();
    const step = vi.fn((index: number) => index === 2 && owner.abort(REASON));
    const silent = range(0, 1_000).pipe(
      tap(step),
      filter(() => false),
    );
    await expect(run(silent, owner)).rejects.toBe(REASON);
    expect(step).toHaveBeenCalledTimes(3);
  });

  it('stops a source that blocks the event loop beyond the lease', async () => {
    const owner = new AbortController();
    let now = 0;
    askFirst(owner.signal, () => now === 5 && owner.abort(REASON));
    await expect(run(range(0, 1_000).pipe(tap(() => now++)), owner)).rejects.toBe(REASON);
    expect(now).toBe(5);
  });
});

describe('any other result', () => {
  const subscribe = fail;
  const strict = (_target: object, name: PropertyKey) => (name === 'then' ? undefined : fail());

  it.each<[string, unknown]>([
    ['nothing', undefined],
    ['null', null],
    ['a text', 'sent'],
    ["MQTT's client", { subscribe, pipe() {} }],
    ["Redux's store", { subscribe, '@@observable'() {} }],
    ['a getter that throws', Object.defineProperty({ '@@observable'() {} }, 'subscribe', { get: fail })],
    ['a Proxy that throws', new Proxy({}, { get: strict, has: fail })],
    ['a Proxy with every method', new Proxy({}, { get: (_target, name) => (name === 'then' ? undefined : fail) })],
  ])('stays a result, and the signal is not read: %s', async (_what, result) => {
    const owner = Object.defineProperty(new AbortController(), 'signal', { get: fail });
    expect(Object.is(await run(result, owner), result)).toBe(true);
  });

  it('is only awaited if it is a thenable', async () => {
    // biome-ignore lint/suspicious/noThenProperty: it is a thenable
    const both = { ...foreign('@@observable'), subscribe, then: (resolve: (value: number) => void) => resolve(7) };
    expect(await run(both)).toBe(7);
  });

  it.each([() => 1, async () => 1])('takes as many microtasks as one await', async (work) => {
    const order: string[] = [];
    const plain = async () => await work();
    await Promise.all([
      runWork(work, undefined).then(() => order.push('ours')),
      plain().then(() => order.push('plain')),
    ]);
    expect(order).toEqual(['ours', 'plain']);
  });
});
