/** Remote systems. Each is a steady guest, and a call of it is three events: the request, the effect and the answer. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { currentGuest, type Guest } from '../guest/guest.ts';
import { Draws, type Range, wordOf } from '../machine/random.ts';
import { SimulationError } from '../simulation-error.ts';
import { describeThrown } from './failure.ts';
import type { Scene } from './scene.ts';
import { toText, withoutStack } from './story.ts';

/** One way. */
const DELAY_US: Range = [200, 5_000];

type Method = (...args: unknown[]) => unknown;

export class Services {
  count = 0;
  /** Called when a guest has sent a call. Returns how much longer the request takes, ms. */
  afterCall: ((caller: Guest) => number) | undefined;
  readonly #scene: Scene;
  readonly #draws: Draws;
  readonly #callCounts = new Map<string, number>();

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#draws = new Draws(scene.world.seed, 'services');
  }

  add(name: string, object: object): object {
    const names = typeof object === 'object' && object !== null ? methodsOf(object) : [];
    if (names.length === 0)
      throw new InvalidArgumentError('methods', `pass an object with functions, not ${describe(object)}`);
    this.#scene.claimName(name);
    this.count++;
    const service = this.#scene.spawn(name);
    const toMethod =
      (key: string): Method =>
      (...args) =>
        Reflect.get(object, key).apply(object, args);
    return Object.fromEntries(names.map((key) => [key, this.#toRemote(service, `${name}.${key}`, toMethod(key))]));
  }

  #toRemote(owner: Guest, label: string, method: Method): Method {
    return (...args) => {
      const caller = currentGuest();
      if (caller?.isDead) return new Promise(() => undefined);
      if (caller?.belongsTo(this.#scene)) return this.#call(caller, owner, label, method, args);
      const problem = `${label} was called outside its run. Make each service inside the function that simulate gets.`;
      return Promise.reject(new SimulationError('REFUSED', problem));
    };
  }

  #call(caller: Guest, owner: Guest, label: string, method: Method, given: readonly unknown[]): Promise<unknown> {
    caller.checkTurn();
    const scene = this.#scene;
    const call = `${label}(${withoutStack(given.map(toText).join(', '))})`;
    const line = scene.tell(caller.name, 'action', `calls ${call}`);
    // A callback runs in the process that it came from.
    const args = given.map((value) =>
      typeof value === 'function' ? this.#toRemote(caller, `${caller.name}'s callback`, value as Method) : copy(value),
    );
    const count = (this.#callCounts.get(caller.name) ?? 0) + 1;
    this.#callCounts.set(caller.name, count);
    const delayMs = (way: number) => this.#draws.between(DELAY_US, wordOf(caller.name), 2 * count + way) / 1000;
    caller.addOwnHandle(line);
    return new Promise((resolve, reject) => {
      const answer = (text: string, settle: () => void) => {
        line.text += text;
        caller.process.clock.after(delayMs(1), () => {
          caller.handles.delete(line);
          settle();
        });
      };
      const perform = async () => {
        if (extraMs > 0) scene.tell(owner.name, 'action', `gets ${caller.name}'s ${call}`);
        try {
          const result = copy(await method(...args));
          answer(result === undefined ? '' : ` → ${withoutStack(toText(result))}`, () => resolve(result));
        } catch (error) {
          answer(` → throws ${describeThrown(error)}`, () => reject(error));
          scene.onPassedOn(caller, error, label);
        }
      };
      const extraMs = this.afterCall?.(caller) ?? 0;
      owner.process.clock.after(delayMs(0) + extraMs, () => void perform());
    });
  }
}

const describe = (value: unknown): string =>
  typeof value === 'object' && value !== null ? 'one without' : nameOfKind(value);

/** Those of its class too. */
function methodsOf(object: object): string[] {
  const names = new Set<string>();
  for (
    let level: object | null = object;
    level !== null && !isRoot(level, object);
    level = Object.getPrototypeOf(level)
  ) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(level))) {
      if (typeof value === 'function' && name !== 'constructor') names.add(name);
    }
  }
  return [...names];
}

/** Whether it is the `Object.prototype` of some realm. */
const isRoot = (prototype: object, instance: object): boolean =>
  prototype !== instance && Object.getPrototypeOf(prototype) === null;

/** Data travels, so neither side sees later changes. Instances of other classes, such as signals, stay themselves. */
function copy(value: unknown, copies?: Map<object, unknown>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const seen = copies ?? new Map<object, unknown>();
  if (seen.has(value)) return seen.get(value);
  const begin = <T>(empty: T): T => {
    seen.set(value, empty);
    return empty;
  };
  if (value instanceof Date) return new Date(value);
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (value instanceof Map) {
    const map = begin(new Map());
    for (const [key, item] of value) map.set(key, copy(item, seen));
    return map;
  }
  if (value instanceof Set) return new Set(value);
  const prototype: object | null = Object.getPrototypeOf(value);
  if (!Array.isArray(value) && prototype !== null && !isRoot(prototype, value)) return value;
  const result: object = begin(Array.isArray(value) ? [...value] : Object.setPrototypeOf({ ...value }, prototype));
  for (const [key, item] of Object.entries(result)) Reflect.set(result, key, copy(item, seen));
  return result;
}
