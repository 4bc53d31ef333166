/**
 * Small programs that were right, by the release for which they were written. They show what a comparison of
 * declarations can't: inference, narrowing, and the types that callbacks get from their context.
 *
 * Each has the client's names as `zk`, those of the recipes as `recipes`, a `client`, and the type `Job`.
 */
export const PROGRAMS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '0102efa': {
    'adds an identity to its options': `
      (options: zk.FrameworkOptions) =>
        zk.connect('', { ...options, authorization: [...(options.authorization ?? []), { scheme: 'digest', auth: '' }] });`,
    'reads the identities of its options': `
      (options: zk.ConnectOptions): readonly zk.Authorization[] => {
        for (const { auth } of options.authorization ?? []) Buffer.from(auth);
        return options.authorization ?? [];
      };`,
    'has event names as strings': `
      const [latch, cache] = [new recipes.LeaderLatch(client, '/a'), new recipes.NodeCache(client, '/b')];
      for (const name of ['leader', 'notLeader']) latch.on(name, (first, ...others) => console.log(first, others.length));
      (name: string) => [latch, cache].map((recipe) => recipe.on(name, () => {}));`,
    'forwards listeners to a recipe': `
      type Events = recipes.NodeCacheEvents<Uint8Array>;
      class Cache extends recipes.NodeCache {
        override on<Name extends keyof Events>(name: Name, listener: (...args: Events[Name]) => void) {
          return super.on(name, listener);
        }
      }`,
    'returns the result of a consumer or a leader': `
      (consume: recipes.CallbackConsumer<Job>) => async (...args: Parameters<typeof consume>): Promise<void> => consume(...args);
      (listener: recipes.LeaderSelectorListener, held: recipes.Ownership): void | Promise<void> =>
        listener.takeLeadership(client, held);`,
    'passes on options that may be missing': `
      (options?: recipes.QueueOptions<Job>) => new recipes.DistributedQueue(client, '/a', options);
      <T,>(options?: recipes.QueueOptions<T>) => new recipes.DistributedQueue(client, '/a', options);
      <T,>(options?: recipes.NodeCacheOptions<T>) => new recipes.NodeCache(client, '/a', options);
      <T,>(serializer?: recipes.Serializer<T>) => new recipes.DistributedQueue(client, '/a', { serializer });`,
    'has no serializer for a cache without data': `
      new recipes.PathChildrenCache<Job>(client, '/a', { cacheData: false });`,
    'reads the reason of a lost lock': `
      ({ signal }: recipes.Ownership): string =>
        signal.reason instanceof recipes.OwnershipLostError ? signal.reason.reason : String(signal.reason);`,
  },
  b727a63: {
    'reads sasl from its options': `
      ({ sasl }: zk.ConnectOptions) => (sasl?.mechanism === 'DIGEST-MD5' ? sasl.username : undefined);
      (one: zk.FrameworkOptions, other: zk.ZooKeeperOptions): zk.SaslCredentials | undefined => one.sasl ?? other.sasl;`,
    'reads tls from its options': `
      ({ tls }: zk.FrameworkOptions | zk.ZooKeeperOptions): zk.TlsOptions | boolean | undefined =>
        typeof tls === 'function' ? tls() : tls;
      (tls: zk.ClientTls) => (typeof tls === 'function' ? tls().servername : undefined);`,
    'leaves the types within sasl and tls to the compiler': `
      const digest = { sasl: { mechanism: 'DIGEST-MD5', username: '', password: '' } } satisfies zk.ConnectOptions;
      zk.connect('', digest);
      const tls: zk.ClientTls = () => ({ minVersion: 'TLSv1.3', checkServerIdentity: (host) => new Error(host) });`,
    'uses the registry of its options': `
      import { Counter, register } from 'prom-client';
      import type { PromClientOptions } from 'curator-ts/prom-client';
      ({ registry = register }: PromClientOptions) => {
        registry.registerMetric(new Counter({ name: 'b', help: 'b' }));
        registry.resetMetrics();
        return registry.metrics().then((text) => registry.contentType + text);
      };`,
    'has a seed that widens the type of its serializer': `
      const value = new recipes.SharedValue(client, '/a', null, { serializer: recipes.json<Job>() });
      value.getValue()?.id;
      <T,>(seed: T, serializer: recipes.Serializer<T>) => new recipes.SharedValue(client, '/a', seed, { serializer });`,
    'exports values whose types come from the options': `
      import type { PromClientOptions } from 'curator-ts/prom-client';
      import 'prom-client';
      declare function traced<Args extends unknown[], Result>(call: (...args: Args) => Result): (...args: Args) => Result;
      export const connect = traced(zk.connect);
      export const copy = (one: zk.ConnectOptions, other: PromClientOptions) => ({ ...one, ...other });`,
    'calls its bytes unknown': `
      const queue: recipes.DistributedQueue<unknown> = new recipes.DistributedQueue(client, '/a');
      new recipes.GroupMember<unknown>(client, '/a', 'id');
      new recipes.PersistentTtlNode<unknown>(client, '/a', { ttlMs: 1 });`,
    'returns the result of an HTTP handler': `
      import type { HttpHandler } from 'curator-ts/server';
      async (handler: HttpHandler, ...args: Parameters<HttpHandler['handle']>): Promise<void> => handler.handle(...args);
      async (handler: HttpHandler): Promise<void> => handler.close?.();`,
  },
  fe3923a: {
    'puts functions into its options': `
      const options: zk.ConnectOptions = {
        authorization: [{ scheme: 'digest', auth: async () => '' }],
        sasl: async () => ({ mechanism: 'DIGEST-MD5', username: '', password: '' }),
        tls: async () => ({ minVersion: 'TLSv1.3', checkServerIdentity: (host) => new Error(host) }),
      };
      zk.connect('', options);
      zk.connect('', { tls: () => Promise.resolve({ minVersion: 'TLSv1.3' }) });
      (tls: () => zk.TlsOptions | PromiseLike<zk.TlsOptions>) => zk.CuratorFramework.builder().tls(tls);
      const plain: zk.ZooKeeperOptions = { connectString: '', sasl: () => ({ mechanism: 'DIGEST-MD5', username: '', password: '' }) };
      new zk.ZooKeeper(plain);`,
    'puts functions into types that it derives from the options': `
      interface Settings extends zk.ConnectOptions { servers?: string }
      const authorization: zk.FrameworkOptions['authorization'] = async () => [];
      const all: [Settings, Omit<zk.ConnectOptions, 'retry'>] = [{ authorization: () => [] }, { authorization: () => [] }];
      for (const options of all) zk.connect('', options);`,
    'calls the functions of its options': `
      async ({ authorization = [], sasl, tls }: zk.FrameworkOptions) => {
        for (const { auth } of typeof authorization === 'function' ? await authorization() : authorization)
          Buffer.from(typeof auth === 'function' ? await auth() : auth);
        const credentials: zk.SaslCredentials | undefined = typeof sasl === 'function' ? await sasl() : sasl;
        if (typeof tls !== 'function') return;
        const result = tls();
        return 'then' in result ? result.then(({ ca }) => ca) : (await tls()).ca;
      };`,
    'gives collectMetrics a registry of its own': `
      import { collectMetrics, type PromClientOptions } from 'curator-ts/prom-client';
      const options: PromClientOptions = { registry: { registerMetric() {}, removeSingleMetric() {}, metrics: async () => '' } };
      collectMetrics(options);`,
    'keeps the type of the serializer beside a seed': `
      const value = new recipes.SharedValue(client, '/a', 'fast', { serializer: recipes.json<'fast' | 'safe'>() });
      const mode: 'fast' | 'safe' = value.getValue();`,
    'reads the options of its jobs and workers': `
      ({ retryPauseMs = 1_000 }: recipes.WorkOptions): number => 2 * retryPauseMs;
      (queue: recipes.JobQueue<Job>, options?: recipes.WorkOptions) => [queue.work(() => 1, options), queue.consume(options)];
      interface Settings extends recipes.WorkOptions { name: string }`,
    'listens to a job queue, and passes it on as a wider one': `
      const queue = new recipes.JobQueue<Job, string>(client, '/a');
      queue.on('error', (error, { item }) => console.log(error, item));
      const all: recipes.JobQueue[] = [queue];
      const own: recipes.JobQueue<Job> = queue;`,
    'returns a value from a consumer': `
      const consume: recipes.CallbackConsumer<Job> = (job) => job.id;`,
    'relies on closed lists of events and reasons': `
      (name: keyof recipes.SharedCountEvents): 'change' | 'error' => name;
      (name: Parameters<recipes.SharedCount['on']>[0]): 'change' | 'error' => name;
      (words: Record<recipes.OwnershipLostError['reason'], string>, { signal }: recipes.Ownership) => words[signal.reason.reason];`,
    'expects the compiler to refuse wrong secrets': `
      // @ts-expect-error
      zk.connect('', { authorization: 'user:password' });
      // @ts-expect-error
      zk.connect('', { sasl: { mechanism: 'PLAIN', username: '', password: '' } });
      // @ts-expect-error
      zk.connect('', { tls: async () => 5 });
      // @ts-expect-error
      zk.CuratorFramework.builder().authorization([{ scheme: 'digest', auth: 5 }]);
      // @ts-expect-error
      new zk.ZooKeeper({ connectString: '', sasl: { mechanism: 'DIGEST-MD5' } });
      // @ts-expect-error
      const options: zk.ConnectOptions = { authorization: [{ scheme: 'digest' }] };`,
  },
  dd7f5f9: {
    'gets the types of a job and its result in events and streams': `
      import { jobEvents$, watchJob$ } from 'curator-ts/rx';
      const queue = new recipes.JobQueue<Job, string>(client, '/a');
      queue.on('done', (job, result) => [job.id.length, result.length]);
      watchJob$(queue, 'id').subscribe(({ result }) => result?.length);
      jobEvents$(queue).subscribe((event) => event.type === 'done' && event.result.length);
      // @ts-expect-error
      queue.setSchedule('name', { everyMs: 1 }, 'no job');`,
    'gives a worker pauses of each kind, and a queue for dead letters': `
      const queue = new recipes.JobQueue<Job>(client, '/a');
      const deadLetters = new recipes.JobQueue<recipes.DeadLetter<Job>>(client, '/b');
      queue.work((job) => job.progress(job.data.id), { retryPauseMs: [1, 2], deadLetters });
      queue.work(() => 1, { retryPauseMs: (attempt) => 2 ** attempt });`,
    'locks a list of names, and gets the result': `
      (names: readonly string[]): Promise<bigint> => recipes.lockManager(client, '/a').request(names, (lock) => lock.token);`,
    'closes workers, schedules and shards under a deadline': `
      const stop = new recipes.JobQueue(client, '/a').work(() => 1);
      const report = recipes.schedule(client, '/b', { everyMs: 1 }, (_, tick) => tick.getTime());
      const tenants = recipes.shards(client, '/c', { keys: ['a'] }, async (key, { token }) => console.log(key.length, token + 1n));
      zk.closeOnSignals(client, stop, report, tenants, { timeoutMs: 1 });`,
    'has objects of its own with only `on`, and passes the stop of a consumer as a listener': `
      import { ownedKeys$ } from 'curator-ts/rx';
      const on = () => () => undefined;
      const close = async () => undefined;
      ownedKeys$({ id: '', state: 'STARTED', ownedKeys: new Set<string>(), ownerOf: () => '', setKeys() {}, on, close, [Symbol.asyncDispose]: close });
      const latch: Pick<recipes.LeaderLatch, 'on'> = { on };
      process.on('SIGTERM', new recipes.DistributedQueue(client, '/a').onMessage(() => 1));`,
    'mounts the console, also with requests of its own type': `
      import { createServer, type IncomingMessage } from 'node:http';
      import { consoleHandler } from 'curator-ts/console';
      createServer(consoleHandler(client, { authorize: ({ headers }) => headers.cookie === 'reader' && 'read' }));
      consoleHandler(client, { authorize: async (request: IncomingMessage & { isAdmin: boolean }) => (request.isAdmin ? 'write' : false) });`,
  },
  adaec5b: {
    'leads with one call, follows the leadership, and closes it at a signal': `
      import { leadership$ } from 'curator-ts/rx';
      const leader = recipes.lead(client, '/a', async ({ token, signal }) => console.log(token + 1n, signal.aborted));
      leadership$(leader).subscribe((held) => held?.token.toString());
      zk.closeOnSignals(client, leader);`,
    'derives the type of a handler, and reads its result': `
      type Handler = Parameters<recipes.JobQueue<Job, string>['work']>[0];
      const trimmed = (handler: Handler): Handler => async (job) => (await handler(job)).trim();
      new recipes.JobQueue<Job, string>(client, '/a').work(trimmed(() => ''));`,
    'stands in for work, and leaves its parameters to the compiler': `
      const queue = new recipes.JobQueue<Job, string>(client, '/a');
      let captured: Parameters<typeof queue.work>[0];
      const fake: Pick<typeof queue, 'work'> = { work: (handler) => ((captured = handler), undefined as never) };
      const work = queue.work.bind(queue);
      queue.work = (handler, options) => work(async (job) => (await handler(job)).split('').filter((each) => each).join(), options);
      queue.work = function (...args) { console.log(this.path); return work(...args); };`,
    'works on queues of several types in one loop': `
      for (const queue of [new recipes.JobQueue<Job, void>(client, '/a'), new recipes.JobQueue<string, void>(client, '/b')])
        queue.work(async ({ data }) => console.log(data));`,
    'leaves the types within a handler to the compiler': `
      declare function load<T extends { state: string }>(id: number): Promise<T>;
      const queue = new recipes.JobQueue<Job, { state: 'sent' | 'refused' }>(client, '/a');
      queue.work(async () => ({ state: 'sent' }));
      queue.work(({ data }) => load(data.id));
      queue.work(() => new Promise((resolve) => resolve({ state: 'sent' })));
      new recipes.JobQueue<Job, void>(client, '/a').work(() => new Promise((resolve) => resolve()));
      <T, R>(queue: recipes.JobQueue<T, R>, handle: (data: T) => R | Promise<R>) => queue.work(({ data }) => handle(data));`,
    'gives the builder the options of connect': `
      zk.CuratorFramework.builder({ ...zk.recommendedForApache, operationTimeoutMs: 1 }).connectString('').build().start();`,
    'updates a job, finds jobs by their data, and limits tenants': `
      const queue = new recipes.JobQueue<Job>(client, '/a');
      queue.work((job) => job.update({ id: job.data.id + 1 }));
      // @ts-expect-error
      queue.work((job) => job.update('no job'));
      queue.getJobs('failed', { where: ({ data }) => data?.id === 1 });
      queue.configure({ rate: { max: 1, perMs: 1, burst: 2 }, perKey: { ordered: false } });`,
  },
  '7aa7512f': {
    "prints the name of a server's option": `
      import type { ZooKeeperServerOptions } from 'curator-ts/server';
      (name: keyof ZooKeeperServerOptions) => \`\${name}\`;`,
    'connects to a folder, and knows its error': `
      import { embedded } from 'curator-ts/embedded';
      zk.connect(embedded('./data'), zk.recommended).catch((error) => error instanceof zk.FolderError && error.message);`,
    'returns Observables from its callbacks': `
      import { interval, of } from 'rxjs';
      recipes.lead(client, '/a', () => interval(1));
      const queue = new recipes.JobQueue<Job, number>(client, '/b');
      queue.work(({ data }) => of(data.id));
      queue.work(async ({ data }) => of(data.id));`,
    'closes a worker and a consumer by a signal': `
      const { signal } = new AbortController();
      new recipes.JobQueue<Job>(client, '/a').work(({ data }) => data.id, { signal });
      new recipes.DistributedQueue(client, '/b').onMessage(() => 1, { signal });`,
  },
};
