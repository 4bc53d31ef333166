/** Finds the decorated providers and controllers of an application. */
import { ContextIdFactory, type ModulesContainer } from '@nestjs/core';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { type Module, refOf, type Wrapper } from './container.ts';
import { type DeclaredRole, inMethod, type Role, rolesOf } from './roles.ts';
import { getQueueToken } from './tokens.ts';

export interface Decorated {
  readonly roles: readonly Role[];
  /** Such as `Billing.send`. */
  nameOf(role: Role): string;
  /** The first argument is the `REQUEST` of a provider that has the scope of one. */
  call(role: Role, ...args: readonly unknown[]): unknown;
  /** What is registered as this queue. Its own module's imports come first, because each may have other options. */
  findQueue(name: string): unknown;
}

/** Also computes the injected arguments of their decorators. */
export function findDecorated(container: ModulesContainer): Promise<Decorated[]> {
  const modules = [...container.values()];
  // An alias, or a factory that passes a provider on, holds the same object again.
  const seen = new Set<unknown>();
  const found = modules.flatMap((module) =>
    [...module.providers.values(), ...module.controllers.values()].flatMap((wrapper) => {
      const roles = rolesOf(wrapper.instance);
      if (roles.length === 0 || wrapper.isAlias || seen.has(wrapper.instance)) return [];
      seen.add(wrapper.instance);
      return [toDecorated(wrapper, roles, [module, ...module.imports, ...modules])];
    }),
  );
  return Promise.all(found);
}

/** @param modules the nearest first, beginning with its own */
async function toDecorated(
  wrapper: Wrapper,
  declared: readonly DeclaredRole[],
  modules: readonly [Module, ...Module[]],
): Promise<Decorated> {
  const instance = Object(wrapper.instance);
  const isSingleton = wrapper.isDependencyTreeStatic() && !wrapper.isTransient;
  const nameOf = ({ method }: Pick<Role, 'method'>): string => `${instance.constructor.name}.${String(method)}`;
  const roles: Role[] = [];
  for (const role of declared) {
    // Of another scope, Nest has only the prototype so far, and a method may be a field.
    if (isSingleton && typeof instance[role.method] !== 'function')
      throw new InvalidArgumentError(nameOf(role), 'there is no such method: add it, or remove the decorator');
    roles.push(await role.resolve(modules[0]).catch((error) => Promise.reject(inMethod(nameOf(role), error))));
  }
  const moduleRef = refOf(modules[0]);
  const callNew = async ({ method }: Role, args: readonly unknown[]): Promise<unknown> => {
    const contextId = ContextIdFactory.create();
    moduleRef.registerRequestByContextId(args[0], contextId);
    return Object(await moduleRef.resolve(wrapper.token, contextId))[method](...args);
  };
  return {
    roles,
    nameOf,
    call: (role, ...args) => (isSingleton ? instance[role.method](...args) : callNew(role, args)),
    findQueue(name) {
      const token = getQueueToken(name);
      const found = modules.find(({ providers }) => providers.has(token))?.providers.get(token);
      if (found !== undefined) return found.instance;
      const remedy = `import CuratorModule.registerQueue({ name: '${name}' }) in its module`;
      throw new InvalidArgumentError(`the queue ${name}`, `it is not registered: ${remedy}`);
    },
  };
}
