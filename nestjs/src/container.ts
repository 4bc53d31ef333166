/** Reads the modules and providers of an application. */
import { Inject, type InjectionToken } from '@nestjs/common';
import { ModuleRef, type ModulesContainer } from '@nestjs/core';

export type Module = NonNullable<ReturnType<ModulesContainer['get']>>;
export type Wrapper = NonNullable<ReturnType<Module['providers']['get']>>;

export const refOf = ({ providers }: Module): ModuleRef => providers.get(ModuleRef)?.instance as ModuleRef; // each module has one

/** What a provider of this module would get for a token. Unlike `ModuleRef.get`, it waits until Nest has made that. */
export async function injectIn(module: Module, token: InjectionToken): Promise<unknown> {
  class Receiver {
    readonly value: unknown;
    constructor(value: unknown) {
      this.value = value;
    }
  }
  Inject(token)(Receiver, undefined, 0);
  return (await refOf(module).create(Receiver)).value;
}

/** The tokens that a provider injects: into its factory, its constructor or its properties. */
export function dependenciesOf({ inject, metatype }: Wrapper): InjectionToken[] {
  // Nest has loaded reflect-metadata.
  const noted = (key: string): Record<string, unknown>[] =>
    (typeof metatype === 'function' && Object(Reflect).getMetadata(key, metatype)) || [];
  const tokens = inject ?? [
    ...noted('design:paramtypes'),
    ...noted('self:paramtypes').map(({ param }) => param),
    ...noted('self:properties_metadata').map(({ type }) => type),
  ];
  // An object stands for a forward reference, or for an optional token.
  return tokens.map((each) => (typeof each === 'object' ? (Object(each).forwardRef?.() ?? Object(each).token) : each));
}
