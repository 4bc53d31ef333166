/** The options of the module, and the providers that make them. */
import type { FactoryProvider, InjectionToken, ModuleMetadata, Provider, Type } from '@nestjs/common';
import { type ConnectOptions, InvalidArgumentError } from 'zookeeper-client-ts';
import type { JobQueue, JobQueueOptions, lead } from 'zookeeper-recipes-ts';

/** The options of `connect`, and these. Nest's logger is the default. */
export type CuratorModuleOptions = ConnectOptions & {
  /** The servers, as in `zk1:2181,zk2:2181,zk3:2181`. */
  readonly connectString: string;
  /** False for an instance that only adds jobs: it runs no `@Processor`, `@Cron` or `@Leader`. True by default. */
  readonly workers?: boolean | undefined;
  /**
   * The deadline of a shutdown, as in `client.drain`. Choose it below your platform's time between SIGTERM and SIGKILL.
   * 25,000 by default, which suits Kubernetes.
   */
  readonly shutdownTimeoutMs?: number | undefined;
  /** As in `closeOnSignals`: whether the session is closed after an uncaught error or `process.exit`. True by default. */
  readonly closeAtExit?: boolean | undefined;
};

/** The options of a `JobQueue`, and its name. */
export interface RegisterQueueOptions<T = unknown> extends JobQueueOptions<T> {
  /** The queue lies at `/jobs/<name>`. A name that begins with a slash is the whole path. */
  readonly name: string;
}

/**
 * The options of `lead`.
 * @inline
 */
export type LeaderOptions = NonNullable<Parameters<typeof lead>[3]>;

/** The options of `JobQueue.work`. */
export interface ProcessorOptions extends Omit<NonNullable<Parameters<JobQueue['work']>[1]>, 'deadLetters'> {
  /** The name of another registered queue, which gets a letter for each job that fails for good. */
  readonly deadLetters?: string | undefined;
}

/**
 * Options that other providers compute. One of `useFactory`, `useClass` and `useExisting` is needed.
 * @inline
 */
export interface AsyncOptions<Options, Method extends string> {
  readonly imports?: ModuleMetadata['imports'];
  readonly inject?: FactoryProvider['inject'];
  readonly useFactory?: FactoryProvider<Options>['useFactory'];
  readonly useClass?: Type<Record<Method, () => Options | Promise<Options>>>;
  readonly useExisting?: Type<Record<Method, () => Options | Promise<Options>>>;
}

/** @param call the signature to show in messages */
export function provideOptions<Options, Method extends string>(
  call: string,
  provide: InjectionToken,
  { inject = [], useFactory, useClass, useExisting }: AsyncOptions<Options, Method>,
  method: Method,
): Provider[] {
  if (useFactory !== undefined) return [{ provide, useFactory, inject }];
  const type = useClass ?? useExisting;
  if (type === undefined)
    throw new InvalidArgumentError('options', `${call} needs useFactory, useClass or useExisting`);
  const ask = (factory: Record<Method, () => unknown>): unknown => {
    if (typeof factory[method] === 'function') return factory[method]();
    throw new InvalidArgumentError('options', `${type.name} needs a method ${method}(), which ${call} calls`);
  };
  return [...(useClass ? [{ provide: useClass, useClass }] : []), { provide, useFactory: ask, inject: [type] }];
}
