/** The providers of the client and its recipes. */
import type { DynamicModule, FactoryProvider, InjectionToken, Provider } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { CuratorFramework, IllegalStateError } from 'zookeeper-client-ts';
import { JobQueue, type JobQueueOptions, lockManager, type Model } from 'zookeeper-recipes-ts';
import { connectClient } from './client.ts';
import { CuratorHealthIndicator } from './health-indicator.ts';
import { ClientHooks, checkOneRoot, WorkHooks } from './lifecycle.ts';
import { type AsyncOptions, type CuratorModuleOptions, provideOptions, type RegisterQueueOptions } from './options.ts';
import { LOCKS_PATH, pathOf } from './paths.ts';
import { chooseOptions, optionsTokenOf } from './queue-options.ts';
import { CURATOR_LOCKS, CURATOR_OPTIONS, getModelToken, getQueueToken } from './tokens.ts';

/**
 * Connects a Nest application to ZooKeeper. Import `forRoot` once, and call `app.enableShutdownHooks()`. Every module can
 * then inject `CuratorFramework`, the locks and {@link CuratorHealthIndicator}, and use {@link Cron} and {@link Leader}.
 *
 *     @Module({
 *       imports: [CuratorModule.forRoot({ connectString: 'zk1:2181' }), CuratorModule.registerQueue({ name: 'mail' })],
 *     })
 *     class AppModule {}
 */
// biome-ignore lint/complexity/noStaticOnlyClass: a module of Nest is a class
export class CuratorModule {
  /** The application starts when the client has connected, and fails to start if `connect` rejects. */
  static forRoot(options: CuratorModuleOptions): DynamicModule {
    return CuratorModule.forRootAsync({ useFactory: () => options });
  }

  /** Like {@link forRoot}, with options that other providers compute. */
  static forRootAsync(options: AsyncOptions<CuratorModuleOptions, 'createCuratorOptions'>): DynamicModule {
    const optionsProviders = provideOptions('forRootAsync(options)', CURATOR_OPTIONS, options, 'createCuratorOptions');
    return {
      module: CuratorModule,
      global: true,
      imports: [...(options.imports ?? []), { module: CuratorWorkModule, providers: [provideHooks(WorkHooks)] }],
      providers: [
        ...optionsProviders,
        provideClient(),
        withClient(CURATOR_LOCKS, (client) => lockManager(client, LOCKS_PATH)),
        withClient(CuratorHealthIndicator, (client) => new CuratorHealthIndicator(client)),
        provideHooks(ClientHooks),
        withClient('CuratorStart', (client) => ({ onModuleInit: () => void inUse.add(client) })),
      ],
      exports: [CURATOR_OPTIONS, CuratorFramework, CURATOR_LOCKS, CuratorHealthIndicator],
    };
  }

  /**
   * Provides queues to the module that imports it: for {@link InjectQueue} and {@link Processor}. With its name alone, a
   * queue has the options that another module gives it. If two others give different ones, the start fails.
   */
  static registerQueue(...queues: readonly RegisterQueueOptions[]): DynamicModule {
    return provideQueues(queues, (provide, useValue) => [{ provide, useValue }]);
  }

  /** Like {@link registerQueue}, with options that other providers compute. */
  static registerQueueAsync(
    ...queues: readonly ({ readonly name: string } & AsyncOptions<
      JobQueueOptions<unknown>,
      'createRegisterQueueOptions'
    >)[]
  ): DynamicModule {
    return {
      ...provideQueues(queues, (token, queue) =>
        provideOptions('registerQueueAsync(options)', token, queue, 'createRegisterQueueOptions'),
      ),
      imports: queues.flatMap(({ imports = [] }) => imports),
    };
  }

  /**
   * Provides the `Live` value of a model to the module that imports it: for {@link InjectModel}. The value is loaded
   * before the application starts.
   * @param model one without parameters in its path
   * @param options its `default` is the value of a missing znode, and of one with bad data at the start
   */
  static registerModel<T>(
    model: Pick<Model<'/', T>, 'path' | 'at'>,
    options: { readonly default?: T | undefined } = {},
  ): DynamicModule {
    const token = getModelToken(model);
    const providers = [withClient(token, (client) => model.at(client).live(options))];
    return { module: CuratorModule, providers, exports: [token] };
  }
}

/** See `lifecycle.ts`. */
class CuratorWorkModule {}

function provideQueues<Queue extends { readonly name: string }>(
  queues: readonly Queue[],
  provideOptionsOf: (token: string, queue: Queue) => Provider[],
): DynamicModule {
  const providers = queues.flatMap((queue, index) => {
    const token = getQueueToken(queue?.name);
    const path = pathOf('queue', queue.name);
    const optionsToken = optionsTokenOf(path, index);
    const open = async (client: CuratorFramework, container: ModulesContainer, own: unknown) =>
      new JobQueue(client, path, await chooseOptions(container, path, own));
    return [...provideOptionsOf(optionsToken, queue), withClient(token, open, ModulesContainer, optionsToken)];
  });
  return { module: CuratorModule, providers, exports: queues.map(({ name }) => getQueueToken(name)) };
}

const provideClient = (): FactoryProvider => ({
  provide: CuratorFramework,
  useFactory(options: CuratorModuleOptions, container: ModulesContainer) {
    checkOneRoot(container);
    return connectClient(options);
  },
  inject: [CURATOR_OPTIONS, ModulesContainer],
});

const provideHooks = (Hooks: typeof WorkHooks | typeof ClientHooks): FactoryProvider => ({
  provide: Hooks,
  useFactory: (client: CuratorFramework, options: CuratorModuleOptions, container: ModulesContainer) =>
    new Hooks(client, options, container),
  inject: [CuratorFramework, CURATOR_OPTIONS, ModulesContainer],
});

/** The clients of applications that Nest has put together. They outlast a lazy module that fails. */
const inUse = new WeakSet<CuratorFramework>();

/** Nest's own message for a missing client would advise to provide it in our module. */
function withClient<Others extends unknown[]>(
  provide: string | typeof CuratorHealthIndicator,
  make: (client: CuratorFramework, ...others: Others) => unknown,
  ...others: InjectionToken[]
): FactoryProvider {
  const useFactory = async (client: CuratorFramework | undefined, ...rest: unknown[]) => {
    if (client === undefined)
      throw new IllegalStateError(
        `${provide} needs a client: import CuratorModule.forRoot(options) in the root module`,
      );
    try {
      return await make(client, ...(rest as Others)); // Nest injects the tokens in their order
    } catch (error) {
      // Nest calls no hook, and the connection would keep the process alive. It must see this error before those of the close.
      if (!inUse.has(client)) setImmediate(() => void client.close());
      throw error;
    }
  };
  return { provide, useFactory, inject: [{ token: CuratorFramework, optional: true }, ...others] };
}
