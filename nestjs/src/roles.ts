/**
 * What the decorators note about the methods of a class.
 *
 * The notes hang on the prototype, under the method's name. So they survive other decorators that replace the method,
 * and a test can spy on it.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import type { JobQueueEvents, ScheduleOptions } from 'zookeeper-recipes-ts';
import type { Module } from './container.ts';
import type { LeaderOptions, ProcessorOptions } from './options.ts';

export type Role = { readonly method: PropertyKey } & (
  | { readonly kind: 'processor'; readonly name: string; readonly options: ProcessorOptions }
  | { readonly kind: 'listener'; readonly event: keyof JobQueueEvents<unknown> | 'active' }
  | { readonly kind: 'cron'; readonly name: string; readonly options: ScheduleOptions; readonly disabled: boolean }
  | { readonly kind: 'leader'; readonly name: string; readonly options: LeaderOptions }
);

/** A role whose arguments may come from the providers of an application. */
export interface DeclaredRole extends Pick<Role, 'kind' | 'method'> {
  /** @param module that of the decorated class */
  resolve(module: Module): Promise<Role>;
}

export type RoleOf<Kind> = Extract<Role, { readonly kind: Kind }>;

/** The copies for `import` and `require` share it. */
const ROLES = Symbol.for('curator-ts.nestjs.roles');

const ownRolesOf = (prototype: object): readonly DeclaredRole[] =>
  Object.getOwnPropertyDescriptor(prototype, ROLES)?.value ?? [];

/** @param decorator its name, for messages */
export function addRole<Kind extends Role['kind']>(
  decorator: string,
  prototype: unknown,
  place: { readonly kind: Kind; readonly method: PropertyKey },
  resolve: (module: Module) => Promise<Omit<RoleOf<Kind>, 'kind' | 'method'>>,
): void {
  if (typeof prototype !== 'object' || prototype === null) {
    const remedy = 'put it on a method that is not static, and compile with experimentalDecorators';
    throw new InvalidArgumentError(decorator, remedy);
  }
  const role = { ...place, resolve: async (module: Module) => ({ ...place, ...(await resolve(module)) }) };
  Object.defineProperty(prototype, ROLES, { value: [...ownRolesOf(prototype), role], configurable: true });
}

/** With those of the base classes. A decorator replaces those of its kind that a base class has on the same method. */
export function rolesOf(instance: unknown): DeclaredRole[] {
  const prototype: object | null = typeof instance === 'object' && instance ? Object.getPrototypeOf(instance) : null;
  if (prototype === null) return [];
  const own = ownRolesOf(prototype);
  const isReplaced = ({ kind, method }: DeclaredRole) =>
    own.some((role) => role.kind === kind && role.method === method);
  return [...own, ...rolesOf(prototype).filter((role) => !isReplaced(role))];
}

/** Adds the method's name to an error. That knows only the option, and an application has many decorators with it. */
export const inMethod = (method: string, cause: unknown): unknown =>
  cause instanceof InvalidArgumentError ? new InvalidArgumentError(method, cause.message, { cause }) : cause;
