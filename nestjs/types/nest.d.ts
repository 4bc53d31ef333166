/**
 * The part of Nest that we use. The repository does not install Nest, because an install from git would have to fetch it.
 * The stage `installation` compiles the sources with Nest's own declarations instead of these.
 */
declare module '@nestjs/common' {
  export type Type<T = unknown> = new (...args: never[]) => T;
  export type InjectionToken = string | symbol | { readonly prototype: unknown };
  export enum Scope {
    DEFAULT,
    TRANSIENT,
    REQUEST,
  }
  export interface FactoryProvider<T = unknown> {
    provide: InjectionToken;
    useFactory: (...args: never[]) => T | Promise<T>;
    inject?: (InjectionToken | { token: InjectionToken; optional: boolean })[];
  }
  export type Provider =
    FactoryProvider | { provide: InjectionToken; useClass: Type } | { provide: InjectionToken; useValue: unknown };
  export interface ModuleMetadata {
    imports?: (Type | DynamicModule)[];
    providers?: Provider[];
    exports?: InjectionToken[];
  }
  export interface DynamicModule extends ModuleMetadata {
    module: Type;
    global?: boolean;
  }
  export function Inject(token: InjectionToken): PropertyDecorator & ParameterDecorator;
  export function Injectable(options: { scope: Scope }): ClassDecorator;
  export class Logger {
    constructor(context: string);
    log(line: string): void;
    warn(line: string): void;
    error(line: string): void;
  }
}

declare module '@nestjs/core' {
  import type { FactoryProvider, InjectionToken, Type } from '@nestjs/common';

  interface ContextId {
    readonly id: number;
  }
  interface InstanceWrapper {
    readonly token: InjectionToken;
    readonly instance: unknown;
    readonly metatype: unknown;
    readonly inject?: FactoryProvider['inject'] | null;
    readonly isAlias: boolean;
    readonly isTransient: boolean;
    isDependencyTreeStatic(): boolean;
  }
  interface Module {
    distance: number;
    readonly imports: Set<Module>;
    readonly providers: Map<InjectionToken, InstanceWrapper>;
    readonly controllers: Map<InjectionToken, InstanceWrapper>;
  }
  export class ModulesContainer extends Map<string, Module> {}
  export const ContextIdFactory: { create(): ContextId };
  export abstract class ModuleRef {
    get(token: InjectionToken, options: { strict: boolean }): unknown;
    create<T>(type: Type<T>): Promise<T>;
    resolve(token: InjectionToken, contextId: ContextId): Promise<unknown>;
    registerRequestByContextId(request: unknown, contextId: ContextId): void;
  }
}
