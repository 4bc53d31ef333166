/** The module in applications of one process. `module.test.ts` copies this file into a Nest project, and runs it with jest. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  Controller,
  forwardRef,
  Get,
  Global,
  Inject,
  Injectable,
  type LoggerService,
  Module,
  type ModuleMetadata,
  Scope,
} from '@nestjs/common';
import { LazyModuleLoader, ModuleRef, REQUEST } from '@nestjs/core';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { CronExpression } from '@nestjs/schedule';
import { Test, type TestingModule, type TestingModuleBuilder } from '@nestjs/testing';
import {
  CuratorFramework,
  connect,
  controlSchedule,
  type Job,
  type JobInfo,
  JobQueue,
  json,
  type Live,
  type LockManager,
  model,
  type Ownership,
  readSchedule,
  schedule,
  string,
  withTrace,
} from 'curator-ts';
import {
  Cron,
  CURATOR_LOCKS,
  CuratorHealthIndicator,
  CuratorModule,
  type CuratorModuleOptions,
  getQueueToken,
  InjectLocks,
  InjectModel,
  InjectQueue,
  Leader,
  OnWorkerEvent,
  Processor,
  WorkerHost,
} from 'curator-ts/nestjs';
import { TestingServer } from 'curator-ts/testing';
import { defer, finalize, map, NEVER, timer } from 'rxjs';

jest.setTimeout(20_000);

const EACH_SECOND = '* * * * * *';
const MAIL = CuratorModule.registerQueue({ name: 'mail', partitions: 2 });

let server: TestingServer;
let admin: CuratorFramework;
let apps: { close(): Promise<void> }[];
/** What the providers of a test have done, in order. */
let events: unknown[];
let lines: string[];

const note =
  (level: string) =>
  (line: unknown, ...rest: unknown[]) =>
    void lines.push(`${level} ${rest.at(-1)} ${line}`);
const logger: LoggerService = { log: note('log'), warn: note('warn'), error: note('error'), debug: note('debug') };
const trouble = () => lines.filter((line) => !line.startsWith('log'));

beforeEach(async () => {
  server = await TestingServer.start();
  admin = await connect(server.connectString);
  [apps, events, lines] = [[], [], []];
});

afterEach(async () => {
  for (const app of apps) await app.close();
  // A test may have restarted the server, and a client that owns no znode does not reconnect only to close.
  await until(() => admin.connected);
  await admin.close();
  const { sessions } = server;
  await server.close();
  expect(sessions).toEqual([]);
});

const forRoot = (options: Partial<CuratorModuleOptions> = {}) =>
  CuratorModule.forRoot({ connectString: server.connectString, ...options });

async function compile(metadata: ModuleMetadata, change = (builder: TestingModuleBuilder) => builder) {
  return await change(Test.createTestingModule(metadata).setLogger(logger)).compile();
}

async function start(...args: Parameters<typeof compile>): Promise<TestingModule> {
  const app = await compile(...args);
  apps.push(app);
  return await app.init();
}

async function until(isTrue: () => unknown): Promise<void> {
  while (!(await isTrue())) await sleep(5);
}

const queueOf = (app: Pick<TestingModule, 'get'>, name = 'mail') => app.get<JobQueue>(getQueueToken(name));

function gate() {
  let open = () => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { open, opened };
}

describe('the client', () => {
  it('has the default options, unless the application has others', async () => {
    const timeoutOf = async (options: Partial<CuratorModuleOptions>) =>
      (await start({ imports: [forRoot(options)] })).get(CuratorFramework).zookeeper.sessionTimeoutMs;
    expect(await timeoutOf({})).toBe(40_000);
    expect(await timeoutOf({ sessionTimeoutMs: undefined })).toBe(40_000);
    expect(await timeoutOf({ sessionTimeoutMs: 9_000 })).toBe(9_000);
  });

  it("writes to Nest's logger, and keeps its details out of it", async () => {
    const app = await start({ imports: [forRoot()] });
    await app.get<LockManager>(CURATOR_LOCKS).request('a', () => undefined);
    expect(trouble()).toEqual([]);
    await server.restart();
    await until(() => lines.some((line) => /^log Curator .*RECONNECTED/.test(line)));
    expect(trouble()).toEqual([expect.stringMatching(/^warn Curator .*SUSPENDED/)]);
  });

  @Injectable()
  class Config {
    createCuratorOptions = async () => ({ connectString: server.connectString, namespace: 'shop' });
    createRegisterQueueOptions = () => ({ maxBacklog: 1, partitions: 1 });
  }
  @Module({ providers: [Config], exports: [Config] })
  class ConfigModule {}

  it.each([
    ['useFactory', { imports: [ConfigModule], inject: [Config] }],
    ['useClass', { useClass: Config }],
    ['useExisting', { imports: [ConfigModule], useExisting: Config }],
  ])('and a queue take their options from %s', async (way, options) => {
    const made = <T>(useFactory: (config: Config) => T) =>
      way === 'useFactory' ? { ...options, useFactory } : options;
    const app = await start({
      imports: [
        CuratorModule.forRootAsync(made((config) => config.createCuratorOptions())),
        CuratorModule.registerQueueAsync({ name: 'mail', ...made((config) => config.createRegisterQueueOptions()) }),
      ],
    });
    await queueOf(app).add(1);
    await expect(queueOf(app).add(2)).rejects.toThrow(/maxBacklog/);
    expect(await admin.getChildren('/shop/jobs')).toContain('mail');
  });

  it('is healthy while it is connected, and until the shutdown', async () => {
    const app = await start({ imports: [forRoot()] });
    const health = app.get(CuratorHealthIndicator);
    expect(health.isHealthy('zk')).toEqual({ zk: { status: 'up', state: 'CONNECTED' } });
    await server.stop();
    await until(() => health.isHealthy().zookeeper.status === 'down');
    await server.start();
    await until(() => health.isHealthy().zookeeper.status === 'up');
    await app.close();
    expect(health.isHealthy()).toEqual({ zookeeper: { status: 'down', state: 'SHUTTING_DOWN' } });
  });
});

describe('a queue that several modules register', () => {
  type Imported = NonNullable<ModuleMetadata['imports']>[number];
  const { registerQueue, registerQueueAsync } = CuratorModule;
  const TEXT = { serializer: string, partitions: 1 };

  /** A module that provides its queue as `token`. */
  const feature = (name: string, registration: Imported = registerQueue({ name }), token = 'feature') => ({
    module: class {},
    imports: [registration],
    providers: [{ provide: token, useExisting: getQueueToken(name) }],
  });

  async function formatOf(queue: JobQueue): Promise<string> {
    const { id } = await queue.add('a');
    return (await new JobQueue(admin, queue.path, TEXT).getJob(id))?.data === 'a' ? 'text' : 'JSON';
  }

  describe.each<[string, () => Imported]>([
    ['registerQueue', () => registerQueue({ name: 'mail', ...TEXT })],
    ['a slow factory', () => registerQueueAsync({ name: 'mail', useFactory: () => sleep(100, TEXT) })],
    ['a registration by its path', () => registerQueue({ name: '/jobs/mail', ...TEXT })],
    ['a call that names it twice', () => registerQueue({ name: 'mail', ...TEXT }, { name: 'mail' })],
  ])('has, by its name alone, the options of %s', (_, register) => {
    it.each(['before', 'after'])('that is imported %s it', async (order) => {
      const imports = [
        forRoot(),
        feature('other', registerQueue({ name: 'other' }), 'other'),
        register(),
        feature('mail'),
      ];
      const app = await start({ imports: order === 'before' ? imports : imports.reverse() });
      expect([await formatOf(app.get('feature')), await formatOf(app.get('other'))]).toEqual(['text', 'JSON']);
    });
  });

  it('has them in a lazy module too, and calls their factory once', async () => {
    const useFactory = jest.fn(() => TEXT);
    const app = await start({
      imports: [forRoot(), registerQueueAsync({ name: 'mail', useFactory }), registerQueue({ name: 'mail' })],
    });
    const lazy = await app.get(LazyModuleLoader).load(() => feature('mail'));
    expect(await formatOf(lazy.get('feature'))).toBe('text');
    expect(useFactory).toHaveBeenCalledTimes(1);
  });

  it('fails a lazy module for a wrong option, and leaves the client to the application', async () => {
    const app = await start({ imports: [forRoot(), feature('mail')] });
    const wrong = feature('other', registerQueue({ name: 'other', partitions: 0 }));
    await expect(app.get(LazyModuleLoader).load(() => wrong)).rejects.toThrow('partitions');
    await sleep(20);
    expect(await formatOf(app.get('feature'))).toBe('JSON');
  });

  it('takes no options from another application', async () => {
    const shared = feature('mail');
    const both = await Promise.all([
      start({ imports: [forRoot(), shared, registerQueue({ name: 'mail', ...TEXT })] }),
      start({ imports: [forRoot(), shared] }),
    ]);
    expect(await Promise.all(both.map((app) => formatOf(app.get('feature'))))).toEqual(['text', 'JSON']);
  });

  it('keeps the options of each module, and refuses to choose among different ones', async () => {
    const one = feature('two', registerQueue({ name: 'two', ...TEXT, keepDone: { count: 1 } }), 'one');
    const useFactory = () => ({ serializer: json(), partitions: 1, keepDone: { ageMs: 1 } });
    const imports = [forRoot(), one, feature('two', registerQueueAsync({ name: 'two', useFactory }))];
    const app = await start({ imports });
    expect([await formatOf(app.get('one')), await formatOf(app.get('feature'))]).toEqual(['text', 'JSON']);
    await expect(start({ imports: [...imports, registerQueue({ name: 'two' })] })).rejects.toThrow(
      '/jobs/two by its name only, and other modules give it different options (keepDone, serializer)',
    );
    await until(() => server.sessions.length === 2);
  });

  it('takes equal options for one set', async () => {
    const traced = () => withTrace(json(), () => ({}));
    const one = registerQueue({ name: 'equal', serializer: traced(), keepDone: { count: 1, ageMs: 2 } });
    const other = registerQueue({
      name: 'equal',
      keepDone: { ageMs: 2, count: 1 },
      maxBacklog: undefined,
      serializer: traced(),
    });
    const app = await start({ imports: [forRoot(), one, other, feature('equal')] });
    expect(await formatOf(app.get('feature'))).toBe('JSON');
  });

  it.each(['constructor', 'property'])('does not start if its options need the queue, by a %s', async (name) => {
    @Injectable()
    class ByConstructor {
      constructor(@InjectQueue(name) readonly queue: JobQueue) {}
    }
    @Injectable()
    class ByProperty {
      @InjectQueue(name) readonly queue!: JobQueue;
    }
    const Inner = name === 'property' ? ByProperty : ByConstructor;
    @Injectable()
    class Config {
      constructor(@Inject(forwardRef(() => Inner)) readonly inner: unknown) {}
    }
    @Module({ imports: [registerQueue({ name })], providers: [Inner, Config], exports: [Config] })
    class ConfigModule {}
    const withOptions = registerQueueAsync({ name, imports: [ConfigModule], inject: [Config], useFactory: () => TEXT });
    await expect(start({ imports: [forRoot(), withOptions] })).rejects.toThrow('a provider that injects this queue');
    await until(() => server.sessions.length === 1);
  });

  it('does not start, and does not hang, if the options need the queue through ModuleRef', async () => {
    const name = 'hidden';
    @Injectable()
    class Config {
      constructor(@InjectQueue(name) readonly queue: JobQueue) {}
    }
    const config = { provide: 'config', inject: [ModuleRef], useFactory: (ref: ModuleRef) => ref.create(Config) };
    @Module({ imports: [registerQueue({ name })], providers: [config], exports: ['config'] })
    class ConfigModule {}
    const withOptions = registerQueueAsync({
      name,
      imports: [ConfigModule],
      inject: ['config'],
      useFactory: () => TEXT,
    });
    await expect(start({ imports: [forRoot(), withOptions] })).rejects.toThrow('have not come within 10 s');
    await until(() => server.sessions.length === 1);
  }, 30_000);

  it('does not wait for options that are made for each request', async () => {
    const perRequest = registerQueueAsync({ name: 'mail', inject: [REQUEST], useFactory: () => TEXT });
    const app = await start({ imports: [forRoot(), perRequest, feature('mail')] });
    expect(await formatOf(app.get('feature'))).toBe('JSON');
  });
});

describe('injected arguments', () => {
  class Config {
    constructor(
      readonly name: string,
      readonly attempts: number,
      readonly cron?: string,
    ) {}
  }
  const from = <T>(useFactory: (config: Config) => T) => ({ inject: [Config], useFactory });
  const moduleOf = (useValue: Config) => ({
    module: class {},
    providers: [{ provide: Config, useValue }],
    exports: [Config],
  });

  it.each([Scope.DEFAULT, Scope.REQUEST])(
    'reach each decorator in scope %i, apart for each application',
    async (scope) => {
      @Processor(
        { name: 'mail', scope },
        from(async ({ attempts }) => ({ attempts, retryPauseMs: 0 })),
      )
      class Everything {
        process() {
          throw new Error('refused');
        }
        @Cron(
          from(({ cron }) => String(cron)),
          from(({ name }) => ({ name })),
        )
        tick() {}
        @Leader('relay', { inject: [Config], useFactory: ({ name }: Config) => ({ id: name }) })
        lead() {
          events.push('leads');
        }
      }
      for (const config of [new Config('a', 1, '0 1 1 1 *'), new Config('b', 2, '0 2 1 1 *')]) {
        const { name, attempts, cron } = config;
        const hidden = { module: class {}, imports: [moduleOf(new Config('hidden', 9))] };
        const app = await start({
          imports: [forRoot({ namespace: name }), moduleOf(config), hidden, MAIL],
          providers: [Everything],
        });
        const job = await queueOf(app).add(1);
        await expect(job.result()).rejects.toThrow('refused');
        expect(await queueOf(app).getJob(job.id)).toMatchObject({ attempts });
        await until(async () => (await readSchedule(admin, `/${name}/schedules/${name}`))?.cron === cron);
        await until(() => events.pop());
        const [leader] = await admin.getChildren(`/${name}/leaders/relay`);
        expect(String((await admin.getData(`/${name}/leaders/relay/${leader}`)).data)).toBe(name);
      }
    },
  );

  it('are not computed for work that does not run', async () => {
    const useFactory = jest.fn();
    class Reports {
      @Cron(
        { useFactory },
        from(({ cron }) => ({ name: 'report', disabled: cron === undefined })),
      )
      report() {}
    }
    await start({ imports: [forRoot(), moduleOf(new Config('a', 1))], providers: [Reports] });
    await start({ imports: [forRoot({ workers: false })], providers: [Reports] });
    expect(useFactory).not.toHaveBeenCalled();
  });
});

describe('@Processor', () => {
  it('works on the jobs of a plain program, and tells its listeners, also those of a base class', async () => {
    abstract class Base extends WorkerHost {
      @OnWorkerEvent('active') active(job: Job<string>) {
        events.push(`active ${job.data} ${job.attempt}`);
      }
      @OnWorkerEvent('failed') failed(_job: JobInfo<string>, _error: Error) {
        events.push('replaced');
      }
    }
    @Processor('mail', { attempts: 2, retryPauseMs: 1, deadLetters: 'dead' })
    class Mailer extends Base {
      async process({ data }: Job<string>) {
        if (data === 'bad') throw new Error('refused');
        return data.toUpperCase();
      }
      @OnWorkerEvent('completed') completed(job: JobInfo<string>, result: string) {
        events.push(`completed ${job.data} ${result}`);
      }
      @OnWorkerEvent('retrying') retrying(job: JobInfo<string>, error: Error) {
        events.push(`retrying ${job.data} ${error.message}`);
      }
      @OnWorkerEvent('failed') override failed(job: JobInfo<string>, error: Error) {
        events.push(`failed ${job.data} ${error.message}`);
      }
    }
    const dead = CuratorModule.registerQueue({ name: 'dead' });
    const app = await start({ imports: [MAIL, dead, forRoot()], providers: [Mailer] });
    const plain = new JobQueue(admin, '/jobs/mail');
    await plain.add('good');
    await until(() => events.length === 2);
    await plain.add('bad');
    await until(() => events.length === 6);
    expect(events).toEqual([
      ...['active good 1', 'completed good GOOD'],
      ...['active bad 1', 'retrying bad refused', 'active bad 2', 'failed bad refused'],
    ]);
    expect(await queueOf(app, 'dead').counts()).toMatchObject({ waiting: 1 });
    expect(trouble()).toEqual(Array(2).fill(expect.stringMatching(/^error Curator .*\/jobs\/mail.*refused/)));
  });

  it.each(['active', 'completed'] as const)('finishes its job although a listener of %s throws', async (event) => {
    @Processor('mail')
    class Mailer {
      process = () => 'sent';
      @OnWorkerEvent(event) async listen() {
        throw new Error('a bug');
      }
    }
    const app = await start({ imports: [forRoot(), MAIL], providers: [Mailer] });
    expect(await (await queueOf(app).add(1)).result()).toBe('sent');
    await until(() => trouble().length > 0);
    expect(trouble()).toEqual([expect.stringMatching(/^error Curator JobQueue \/jobs\/mail, event .*a bug/)]);
  });

  it('with the scope of a request is made for each job, which it can inject', async () => {
    @Processor({ name: 'mail', scope: Scope.REQUEST })
    class Mailer {
      constructor(@Inject(REQUEST) private readonly job: Job<string>) {}
      process() {
        return this.job.data;
      }
    }
    const app = await start({ imports: [forRoot(), MAIL], providers: [Mailer] });
    const jobs = await queueOf(app).addBulk([{ data: 'a' }, { data: 'b' }]);
    expect(await Promise.all(jobs.map((job) => job.result()))).toEqual(['a', 'b']);
  });

  it('stops at the signal of its options', async () => {
    const stopping = new AbortController();
    @Processor('mail', { signal: stopping.signal })
    class Mailer {
      process() {}
    }
    const queue = queueOf(await start({ imports: [forRoot(), MAIL], providers: [Mailer] }));
    await (await queue.add(1)).result();
    stopping.abort();
    await until(async () => (await queue.getWorkers()).length === 0);
    expect(trouble()).toEqual([]);
  });

  it('uses the options that its own module has registered', async () => {
    @Processor('mail')
    class Mailer {
      process = ({ data }: Job<string>) => data;
    }
    @Module({ imports: [CuratorModule.registerQueue({ name: 'mail', serializer: string })], providers: [Mailer] })
    class MailModule {}
    @Module({ imports: [CuratorModule.registerQueue({ name: 'mail' })] })
    class OtherModule {}
    await start({ imports: [forRoot(), OtherModule, MailModule, CuratorModule.registerQueue({ name: 'mail' })] });
    const job = await new JobQueue(admin, '/jobs/mail', { serializer: string }).add('no JSON');
    expect(await job.result()).toBe('no JSON');
  });

  it('does not start on a queue that a test has replaced', async () => {
    @Processor('mail')
    class Mailer {
      constructor(@InjectQueue('mail') readonly mails: JobQueue) {}
      process() {}
    }
    const mock = { add: jest.fn() };
    const app = await start({ imports: [forRoot(), MAIL], providers: [Mailer] }, (builder) =>
      builder.overrideProvider(getQueueToken('mail')).useValue(mock),
    );
    expect(app.get(Mailer).mails).toBe(mock);
  });
});

describe('@Cron', () => {
  /** As a decorator for transactions or traces does. */
  const Wrapped = (): MethodDecorator => (_target, _key, descriptor: PropertyDescriptor) => {
    const method = descriptor.value;
    descriptor.value = function (this: unknown, ...args: unknown[]) {
      events.push('wrapped');
      return method.apply(this, args);
    };
  };

  it.each([
    ['a singleton with an alias', Scope.DEFAULT],
    ['a transient provider', Scope.TRANSIENT],
    ['a provider with the scope of a request', Scope.REQUEST],
  ])('runs in %s, also under another decorator', async (_, scope) => {
    @Injectable({ scope })
    class Billing {
      private readonly word = 'billing';
      @Wrapped()
      @Cron('0 3 1 1 *', { name: 'invoices', timeZone: 'Asia/Tokyo', waitForCompletion: true })
      send({ token }: Ownership, tick: Date) {
        events.push([this.word, typeof token, typeof tick.getTime()]);
      }
    }
    await start({ imports: [forRoot()], providers: [Billing, { provide: 'alias', useExisting: Billing }] });
    await until(async () => (await readSchedule(admin, '/schedules/invoices'))?.timeZone === 'Asia/Tokyo');
    await controlSchedule(admin, '/schedules/invoices').runNow();
    await until(() => events.length === 2);
    expect(events).toEqual(['wrapped', ['billing', 'bigint', 'number']]);
  });

  it('runs in a controller, at a path of its own, unless it is disabled', async () => {
    @Controller()
    class Reports {
      @Cron(EACH_SECOND, { name: 'off', disabled: true })
      @Cron(EACH_SECOND, { name: '/reports/daily' })
      report() {
        events.push('report');
      }
    }
    await start({ imports: [forRoot()], controllers: [Reports] });
    await until(() => events.length > 0);
    expect((await admin.getChildren('/')).sort()).toEqual(['reports', 'zookeeper']);
  });

  it("takes each of Nest's named expressions", async () => {
    const expressions = Object.values(CronExpression);
    expect(expressions.length).toBeGreaterThan(80);
    for (const [at, cron] of expressions.entries()) await schedule(admin, `/named/${at}`, { cron }, () => {}).close();
  });
});

describe('@Leader', () => {
  const leaderThat = (name: string, lead: (leadership: Ownership) => unknown, priority?: number) => {
    @Injectable()
    class Relay {
      @Leader('relay', { id: name, priority })
      run(leadership: Ownership) {
        events.push(`${name} leads`);
        leadership.signal.addEventListener('abort', () => events.push(`${name} ends`));
        return lead(leadership);
      }
    }
    return start({ imports: [forRoot()], providers: [Relay] });
  };
  const participants = async () => (await admin.getChildren('/leaders/relay')).length;

  it('leads again and again if its method releases at once', async () => {
    await leaderThat('a', (leadership) => leadership.release());
    // With a pause that doubles, these rounds would take minutes.
    await until(() => events.length >= 30);
    expect(trouble()).toEqual([]);
  });

  it('passes its priority on', async () => {
    await leaderThat('a', () => undefined, 2);
    await until(() => events.length > 0);
    expect(await admin.getChildren('/leaders/relay')).toEqual([expect.stringMatching(/-e...-000000000002-lock-/)]);
  });

  it('leads on after its method has returned, until its application closes', async () => {
    const first = await leaderThat('a', () => undefined);
    await until(() => events.length > 0);
    await leaderThat('b', ({ signal }) => sleep(600_000, undefined, { signal }));
    await until(async () => (await participants()) === 2);
    expect(events).toEqual(['a leads']);
    await first.close();
    await until(() => events.length === 3);
    await apps[1].close();
    expect(events).toEqual(['a leads', 'a ends', 'b leads', 'b ends']);
    expect(trouble()).toEqual([]);
  });

  it('passes the leadership on when its method throws, and joins again', async () => {
    const { open, opened } = gate();
    await leaderThat('a', () => opened.then(() => Promise.reject(new Error('a bug'))));
    await until(() => events.length > 0);
    await leaderThat('b', () => undefined);
    await until(async () => (await participants()) === 2);
    open();
    await until(async () => events.includes('b leads') && (await participants()) === 2);
    expect(trouble()).toEqual([expect.stringMatching(/^error Curator .*\/leaders\/relay.*a bug/)]);
  });

  it('passes the leadership on when it is released', async () => {
    const { open, opened } = gate();
    await leaderThat('a', (leadership) => opened.then(() => leadership.release()));
    await until(() => events.length > 0);
    await leaderThat('b', () => undefined);
    await until(async () => (await participants()) === 2);
    open();
    await until(async () => events.includes('b leads') && (await participants()) === 2);
    expect([events, trouble()]).toEqual([['a leads', 'a ends', 'b leads'], []]);
  });

  it('is called again in a new session', async () => {
    const app = await leaderThat('a', () => undefined);
    await until(() => events.length > 0);
    await server.expireSession(app.get(CuratorFramework).sessionId);
    await until(() => events.length === 3);
    expect(events).toEqual(['a leads', 'a ends', 'a leads']);
  });
});

it.each([Scope.DEFAULT, Scope.REQUEST])('the Observables of decorated methods run, in the scope %s', async (scope) => {
  @Processor({ name: 'mail', scope })
  class Service {
    process({ data }: Job<string>) {
      return timer(1).pipe(map(() => `sent ${data}`));
    }
    @Cron(EACH_SECOND, { name: 'report' })
    report() {
      return defer(async () => events.push('tick'));
    }
    @Leader('relay')
    relay() {
      return NEVER.pipe(finalize(() => events.push('unsubscribed')));
    }
  }
  const app = await start({ imports: [forRoot(), MAIL], providers: [Service] });
  expect(await (await queueOf(app).add('a')).result()).toBe('sent a');
  await until(() => events.includes('tick'));
  expect(events).not.toContain('unsubscribed');
  await app.close();
  expect(events).toContain('unsubscribed');
  expect(trouble()).toEqual([]);
});

it('a model has its value in constructors already, and follows its znode', async () => {
  const Banner = model('/banner', string);
  @Injectable()
  class Page {
    constructor(@InjectModel(Banner) readonly banner: Live<string>) {
      events.push(banner.value);
    }
  }
  await Banner.at(admin).set('stored');
  const app = await start({
    imports: [CuratorModule.registerModel(Banner, { default: 'none' }), forRoot()],
    providers: [Page],
  });
  expect(events).toEqual(['stored']);
  await Banner.at(admin).delete();
  await until(() => app.get(Page).banner.value === 'none');
});

it('an instance without workers only adds jobs', async () => {
  @Processor('mail')
  class Everything {
    process() {}
    @Cron(EACH_SECOND, { name: 'tick' }) tick() {}
    @Leader('relay') lead() {}
  }
  const app = await start({ imports: [forRoot({ workers: false }), MAIL], providers: [Everything] });
  await queueOf(app).add(1);
  await app.close();
  expect((await admin.getChildren('/')).sort()).toEqual(['jobs', 'zookeeper']);
  expect(await new JobQueue(admin, '/jobs/mail').counts()).toMatchObject({ waiting: 1, done: 0 });
});

describe('the life of an application', () => {
  const HOOKS = ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'];

  /** It is ready late, and takes a lock in each hook of the shutdown. */
  @Injectable()
  class Database {
    constructor(@InjectLocks() private readonly locks: LockManager) {}
    async onApplicationBootstrap() {
      await sleep(100);
      events.push('the database is ready');
    }
    onModuleDestroy = () => this.note('onModuleDestroy');
    beforeApplicationShutdown = () => this.note('beforeApplicationShutdown');
    onApplicationShutdown = () => this.note('onApplicationShutdown');
    private note(hook: string) {
      return this.locks.request('database', ({ signal }) => sleep(20, hook, { signal }).then(events.push.bind(events)));
    }
  }
  @Module({ providers: [Database] })
  class DatabaseModule {}
  @Global()
  @Module({ providers: [Database] })
  class GlobalDatabaseModule {}
  const below = (imported: NonNullable<ModuleMetadata['imports']>[number]) => ({
    module: class {},
    imports: [imported],
  });

  it.each<[string, () => ModuleMetadata]>([
    ['in the root module', () => ({ imports: [forRoot()], providers: [Database] })],
    ['before our module', () => ({ imports: [DatabaseModule, forRoot()] })],
    ['after our module', () => ({ imports: [forRoot(), DatabaseModule] })],
    ['far from the root', () => ({ imports: [forRoot(), below(below(DatabaseModule))] })],
    ['nearer to the root than our module', () => ({ imports: [DatabaseModule, below(below(forRoot()))] })],
    ['global, before our module', () => ({ imports: [GlobalDatabaseModule, forRoot()] })],
    ['global, after our module', () => ({ imports: [forRoot(), GlobalDatabaseModule] })],
  ])('puts all work inside the life of a database that is %s, and the client around it', async (_, metadataOf) => {
    const { open, opened } = gate();
    const work = async (name: string, { signal }: { signal: AbortSignal }) => {
      events.push(`${name} begins`);
      await opened;
      await sleep(100);
      events.push(`${name} ends${signal.aborted ? ' at its signal' : ''}`);
    };
    @Processor('mail')
    class Everything {
      process = (job: Job<unknown>) => work('a job', job);
      @Cron(EACH_SECOND, { name: 'tick' }) tick(leadership: Ownership) {
        return work('a tick', leadership);
      }
      @Leader('relay') lead(leadership: Ownership) {
        return work('a leader', leadership);
      }
    }
    const plain = new JobQueue(admin, '/jobs/mail', { partitions: 2 });
    await plain.addBulk([{ data: 1 }, { data: 2 }]);
    const { imports = [], providers = [] } = metadataOf();
    const app = await start({ imports: [...imports, MAIL], providers: [...providers, Everything] });
    await until(() => events.length === 4);
    const closed = app.close();
    await until(() => app.get(CuratorHealthIndicator).isHealthy().zookeeper.status === 'down');
    open();
    await closed;

    expect(events[0]).toBe('the database is ready');
    expect(events.slice(4, 7).sort()).toEqual(['a job ends', 'a leader ends at its signal', 'a tick ends']);
    expect(events.slice(7)).toEqual(HOOKS);
    expect(await plain.counts()).toMatchObject({ done: 1, waiting: 1, running: 0 });
    expect((await readSchedule(admin, '/schedules/tick'))?.runs).toMatchObject([{ outcome: 'done' }]);
    expect(trouble()).toEqual([]);
    apps = [];
  });

  it('waits for a worker that the application has started itself', async () => {
    const { open, opened } = gate();
    const app = await start({ imports: [forRoot(), DatabaseModule] });
    const queue = new JobQueue(app.get(CuratorFramework), '/own', { partitions: 2 });
    queue.work(async () => {
      open();
      await sleep(100);
      events.push('the job ends');
    });
    await queue.add(1);
    await opened;
    await app.close();
    expect(events.slice(1)).toEqual(['the job ends', ...HOOKS]);
    apps = [];
  });

  it('does not wait for a moment without locks, and interrupts no request that holds one', async () => {
    const { open, opened } = gate();
    @Controller()
    class Carts {
      constructor(@InjectLocks() private readonly locks: LockManager) {}
      @Get() checkOut() {
        return this.locks.request('cart', async ({ signal }) => {
          events.push('locked');
          await opened;
          return signal.aborted ? 'interrupted' : 'paid';
        });
      }
      beforeApplicationShutdown = open;
    }
    const module = await compile({ imports: [forRoot()], controllers: [Carts] });
    const app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
    await app.listen(0, '127.0.0.1');
    const response = fetch(await app.getUrl(), { headers: { connection: 'close' } });
    await until(() => events.length > 0);
    await app.close();
    expect(await (await response).text()).toBe('paid');
    expect(trouble()).toEqual([]);
  });

  it('ends at the deadline although all its work hangs, and gives the job back uncounted', async () => {
    const hang = (name: string) => new Promise(() => events.push(name));
    @Processor('mail')
    class Everything {
      process = () => hang('job');
      @Cron(EACH_SECOND, { name: 'tick' }) tick() {
        return hang('tick');
      }
      @Leader('relay') lead() {
        return hang('leader');
      }
    }
    const app = await start({ imports: [forRoot({ shutdownTimeoutMs: 300 }), MAIL], providers: [Everything] });
    const { id } = await queueOf(app).add(1);
    await until(() => events.length === 3);
    await app.close();
    const plain = new JobQueue(admin, '/jobs/mail');
    expect(await plain.getJob(id)).toMatchObject({ state: 'waiting', attempts: 0, crashes: 0 });
    expect(trouble()).toContainEqual(expect.stringMatching(/^warn Curator the shutdown's time is up/));
    apps = [];
  });
});

describe('a mistake gets its remedy', () => {
  /** A provider with these decorators on its class and on its method `run`. */
  function decorated(ofMethod: MethodDecorator[], ofClass: ClassDecorator[] = []) {
    class Service {
      run() {}
    }
    for (const decorate of ofMethod) decorate(Service.prototype, 'run', {});
    for (const decorate of ofClass) decorate(Service);
    return Service;
  }
  const startWith = (...providers: ReturnType<typeof decorated>[]) => start({ imports: [forRoot(), MAIL], providers });
  const withProcess: ClassDecorator = (type) => void Object.assign(type.prototype, { process() {} });
  const daily = () => Cron('@daily', { name: 'report' });
  /** What JavaScript lets through. */
  const loose = (value: unknown) => value as never;
  const startCron = (cron: unknown, options: unknown = { name: 'a' }) =>
    startWith(decorated([Cron(loose(cron), loose(options))]));
  const startProcessor = (options: unknown) =>
    startWith(decorated([], [withProcess, Processor('mail', loose(options))]));

  it.each<[string, () => unknown, RegExp]>([
    [
      "BullMQ's connection",
      () => start({ imports: [CuratorModule.forRoot(loose({ connection: {} }))] }),
      /connectString: /,
    ],
    [
      'a deadline as text',
      () => start({ imports: [forRoot({ shutdownTimeoutMs: loose('8s') })] }),
      /shutdownTimeoutMs/,
    ],
    ["Nest's configKey", () => Processor(loose({ name: 'mail', configKey: 'b' })), /no option "configKey"/],
    [
      "BullMQ's defaultJobOptions",
      () =>
        start({
          imports: [forRoot(), CuratorModule.registerQueue(loose({ name: 'mail', defaultJobOptions: {} }))],
        }).finally(() => until(() => server.sessions.length === 1)),
      /"defaultJobOptions".*pass attempts/,
    ],
    ["BullMQ's limiter", () => startProcessor({ limiter: {} }), /^Service.process: .*"limiter".*queue.configure/],
    [
      "BullMQ's event",
      () => startWith(decorated([OnWorkerEvent(loose('stalled'))], [withProcess, Processor('mail')])),
      /"stalled".*job.signal/,
    ],
    [
      "cron's utcOffset",
      () => startCron('@daily', { name: 'a', utcOffset: 60 }),
      /^Service.run: .*"utcOffset".*write timeZone/,
    ],
    [
      'options from a function',
      () => startProcessor(() => ({})),
      /^Service.process: options: a decorator does not call a function/,
    ],
    ['a flag as text', () => start({ imports: [forRoot({ workers: loose('false') })] }), /workers: .*true or false/],
    ['no factory', () => CuratorModule.forRootAsync({}), /needs useFactory, useClass or useExisting/],
    [
      'a factory without its method',
      () => start({ imports: [CuratorModule.forRootAsync({ useClass: loose(class Config {}) })] }),
      /Config needs a method createCuratorOptions\(\)/,
    ],
    ['no forRoot', () => start({ imports: [MAIL] }), /import CuratorModule.forRoot\(options\) in the root module/],
    ['forRoot twice', () => start({ imports: [forRoot(), forRoot({ namespace: 'a' })] }), /imported twice/],
    ['a queue without a name', () => CuratorModule.registerQueue(loose({})), /a queue needs a name/],
    ['a cron job without a name', () => Cron('@daily', loose(undefined)), /@Cron\('@daily', \{ name \}\) needs a name/],
    ['a cron job at a date', () => Cron(loose(new Date()), { name: 'a' }), /add a job with \{ delayMs, id \}/],
    ['runs side by side', () => Cron('@daily', { name: 'a', waitForCompletion: loose(false) }), /never overlap/],
    ['a bad expression', () => startWith(decorated([Cron('daily', { name: 'a' })])), /^Service.run: cron: /],
    ['an expression that is not set yet', () => startCron(undefined), /pass \{ inject, useFactory \}/],
    ['a missing setting', () => startCron({ useFactory() {} }), /^Service.run: cron: .*a string, not undefined/],
    ['a bad injected expression', () => startCron({ useFactory: () => 'daily' }), /^Service.run: cron: /],
    ['injected options without a name', () => startCron('@daily', { useFactory: () => ({}) }), /^Service.run: name: /],
    [
      'a factory that throws',
      () => startCron({ useFactory: () => JSON.parse('') }),
      /^Service.run: cron: .*threw.*JSON/,
    ],
    ['an unknown provider', () => startCron({ inject: [class Config {}], useFactory() {} }), /no singleton Config/],
    ['a provider of a request', () => startCron({ inject: [REQUEST], useFactory() {} }), /no singleton REQUEST/],
    ['inject alone', () => startProcessor({ inject: [] }), /^Service.process: options: write \{ inject/],
    ['an option beside a factory', () => startProcessor({ useFactory() {}, attempts: 1 }), /move attempts/],
    [
      'a number as text',
      () => startProcessor({ useFactory: () => ({ concurrency: '8' }) }),
      /^Service.process: concurrency/,
    ],
    ['one name twice', () => startWith(decorated([daily()]), decorated([daily()])), /uses \/schedules\/report too/],
    ['a static method', () => daily()(class {}, 'run', {}), /a method that is not static/],
    ['a leader without a name', () => Leader(loose(undefined)), /@Leader\(name\) needs a name/],
    ['a processor without process', () => startWith(decorated([], [Processor('mail')])), /Service.process: .*no such/],
    [
      'a queue that is not registered',
      () => startWith(decorated([], [withProcess, Processor('mial')])),
      /Service.process: the queue mial: .*registerQueue\(\{ name: 'mial' \}\)/,
    ],
    ['a listener without a queue', () => startWith(decorated([OnWorkerEvent('failed')])), /its class needs @Processor/],
    ['a model with a parameter', () => InjectModel(loose(model('/tenants/{name}', string))), /name/],
  ])('%s', async (_, mistake, message) => {
    await expect((async () => mistake())()).rejects.toThrow(message);
    // Nest's `close` repeats the error of the start. The module has closed its client.
    apps = [];
  });
});
