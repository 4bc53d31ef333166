/** Arguments of decorators that come from other providers, such as the configuration. */
import type { FactoryProvider, InjectionToken } from '@nestjs/common';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { describeRejection, nameOfKind } from 'zookeeper-client-ts/internal';
import { injectIn, type Module, refOf } from './container.ts';

/**
 * An argument that is computed once, when the application starts its work.
 * @inline
 */
export interface Injected<T> {
  /** The arguments of `useFactory`: singletons that the decorated class could inject. */
  readonly inject?: readonly InjectionToken[] | undefined;
  readonly useFactory: FactoryProvider<T>['useFactory'];
}

export const isInjected = <T>(argument: T | Injected<T>): argument is Injected<T> =>
  typeof argument === 'object' && argument !== null && ('useFactory' in argument || 'inject' in argument);

const USAGE = 'write { inject: [Config], useFactory: (config) => … }';
const KINDS = { cron: 'a string', options: 'an object' } as const;

/** The value of an argument of a decorator in this module. @throws InvalidArgumentError */
export async function resolveArgument<T>(
  module: Module,
  name: keyof typeof KINDS,
  argument: T | Injected<T>,
): Promise<T> {
  if (typeof argument === 'function')
    throw new InvalidArgumentError(name, `a decorator does not call a function: ${USAGE}`);
  if (!isInjected(argument)) return argument;
  const { inject = [], useFactory, ...rest } = argument;
  if (typeof useFactory !== 'function' || !Array.isArray(inject)) throw new InvalidArgumentError(name, USAGE);
  const beside = Object.keys(rest).join(', ');
  if (beside !== '')
    throw new InvalidArgumentError(
      name,
      `only inject can stand beside useFactory, which returns all options: move ${beside}`,
    );
  const providers = await Promise.all(inject.map((token) => findSingleton(module, token)));
  let value: T;
  try {
    value = await Reflect.apply(useFactory, argument, providers);
  } catch (cause) {
    throw new InvalidArgumentError(name, `useFactory threw: ${describeRejection(cause)}`, { cause });
  }
  if (nameOfKind(value) === KINDS[name]) return value;
  throw new InvalidArgumentError(name, `useFactory must return ${KINDS[name]}, not ${nameOfKind(value)}`);
}

async function findSingleton(module: Module, token: InjectionToken): Promise<unknown> {
  try {
    // It throws for other scopes, of which Nest may inject an empty object here.
    refOf(module).get(token, { strict: false });
    return await injectIn(module, token);
  } catch (cause) {
    const name = typeof token === 'function' ? token.name : String(token);
    const remedy = 'give it the default scope, and import a module that exports it';
    throw new InvalidArgumentError('inject', `the module of this class has no singleton ${name}: ${remedy}`, { cause });
  }
}
