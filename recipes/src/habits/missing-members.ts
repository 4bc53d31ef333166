/**
 * Warns when a program reads a member that another library has and we lack.
 *
 * What must always hold: the member stays missing. It reads as undefined, and `in`, `Object.keys`, spreading and JSON
 * don't see it. A getter would be seen by `in`, so a proxy does this.
 */
import { type Habits, warnBeforeCrash } from 'zookeeper-client-ts/internal';

/**
 * For an object that has methods. Plain data must stay as it is, because `structuredClone` refuses a proxy.
 * @param what names the object in warnings
 */
export function withAnswers<T extends object>(object: T, what: string, ...tables: readonly Habits[]): T {
  function get(target: T, name: string | symbol, receiver: unknown): unknown {
    if (typeof name === 'string' && !(name in target)) {
      const advice = tables.find(({ advice }) => advice.has(name))?.advice.get(name);
      if (advice !== undefined) warnBeforeCrash(`${what} has no ${name}: ${advice}`, get);
    }
    return Reflect.get(target, name, receiver);
  }
  return new Proxy(object, { get });
}

/** For all instances of a class. The proxy stands behind the prototype, so members that exist never reach it. */
export function addAnswers(
  { prototype }: { readonly prototype: object },
  what: string,
  ...tables: readonly Habits[]
): void {
  Object.setPrototypeOf(prototype, withAnswers(Object.create(Object.getPrototypeOf(prototype)), what, ...tables));
}
