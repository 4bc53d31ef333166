/** A program for each entry point, which really uses it. It throws if something is wrong. */

export interface EntryProgram {
  /** For each module, the names that the program takes from it. */
  readonly imports: Readonly<Record<string, string>>;
  readonly code: string;
}

/** What every program has. One that reads `CONNECT` finds a new server there. */
export const COMMON_IMPORTS = { 'node:assert/strict': 'deepEqual, equal, match, ok', 'curator-ts': 'connect' };

const withClient = (code: string): string => `
const client = await connect(process.env.CONNECT);
${code}
await client.close();`;

export const ENTRY_PROGRAMS: Readonly<Record<string, EntryProgram>> = {
  '.': {
    imports: { 'curator-ts': 'JobQueue, lead, lockManager' },
    code: withClient(`
let leader;
ok((await new Promise((resolve) => (leader = lead(client, '/master', resolve)))).token > 0n);
await leader.close();

const locks = lockManager(client, '/locks');
equal(await locks.request('a', () => locks.request('a', { ifAvailable: true }, (lock) => lock)), null);

const mails = new JobQueue(client, '/jobs/mail');
const sent = new Promise((resolve) => mails.work(({ data }) => resolve(data)));
await mails.add('ann');
equal(await sent, 'ann');
await mails[Symbol.asyncDispose]();

await client.create('/greeting');
for await (const { node } of client.watch('/greeting')) {
  if (node.text() === 'hello') break;
  await client.setData('/greeting', 'hello');
}`),
  },
  './server': {
    imports: { 'curator-ts/server': 'ZooKeeperServer' },
    code: `
const options = { dataDir: './data', clientPort: 0, clientPortAddress: '127.0.0.1' };
for (const expected of [['0'], ['0', '1']]) {
  const server = await ZooKeeperServer.start(options);
  const client = await connect(server.connectString);
  await client.create().creatingParentsIfNeeded().forPath('/starts/' + expected.at(-1));
  deepEqual((await client.getChildren('/starts')).toSorted(), expected);
  await client.close();
  await server.close();
}`,
  },
  './embedded': {
    imports: { 'curator-ts/embedded': 'embedded', 'curator-ts': 'lockManager', 'node:fs': 'existsSync' },
    code: `
const [client, rival] = await Promise.all([connect(embedded('./data')), connect(embedded('./data'))]);
const tryLock = () => lockManager(rival, '/locks').request('a', { ifAvailable: true }, (lock) => lock !== null);
equal(await lockManager(client, '/locks').request('a', tryLock), false);
equal(await tryLock(), true);
ok(existsSync('data/version-2/log.1'));
await Promise.all([client.close(), rival.close()]);`,
  },
  './testing': {
    imports: { 'curator-ts/testing': 'TestingCluster' },
    code: `
const cluster = await TestingCluster.start(3);
const client = await connect(cluster.connectString);
equal(await client.create('/a'), '/a');
await client.close();
await cluster.close();`,
  },
  './testing/setup': {
    imports: { 'curator-ts/testing/setup': 'globalSetup, globalTeardown, newNamespace' },
    code: `
await globalSetup();
const client = await connect(await newNamespace());
deepEqual(await client.getChildren('/'), []);
await client.close();
await globalTeardown();`,
  },
  './testing/simulate': {
    imports: { 'curator-ts/testing/simulate': 'simulate', 'curator-ts': 'lead' },
    code: `
await simulate({ seeds: 2 }, async (world) => {
  const hosts = await world.ensemble(3);
  const tokens = [];
  const terms = world.service('terms', { begin: (token) => void tokens.push(token) });
  for (const name of ['a', 'b'])
    world.process(name, async () => void lead(await connect(hosts), '/master', ({ token }) => terms.begin(token)));
  await world.faults({ forMs: 60_000 });
  await world.eventually('one has led', () => tokens.length > 0);
});`,
  },
  './rx': {
    imports: { 'curator-ts/rx': 'watch', rxjs: 'filter, firstValueFrom' },
    code: withClient(`
const created = firstValueFrom(watch(client, '/greeting').data$.pipe(filter(({ node }) => node)));
await client.create('/greeting', { data: 'hello' });
equal((await created).node.text(), 'hello');`),
  },
  './prom-client': {
    imports: { 'curator-ts/prom-client': 'collectMetrics', 'prom-client': 'register' },
    code: `collectMetrics();${withClient(`
await client.create('/a');
match(await register.metrics(), /^zookeeper_client_disconnected 0$/m);`)}`,
  },
  './opentelemetry': {
    imports: {
      'curator-ts/opentelemetry': 'collectSpans',
      '@opentelemetry/api': 'context, trace',
      '@opentelemetry/context-async-hooks': 'AsyncLocalStorageContextManager',
      '@opentelemetry/sdk-trace': 'InMemorySpanExporter, SimpleSpanProcessor, TracerProvider',
    },
    code: `
const exporter = new InMemorySpanExporter();
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
collectSpans();
${withClient(`await client.create('/a');`)}
match(exporter.getFinishedSpans().map(({ name }) => name).join(), /create/);`,
  },
  './nestjs': {
    imports: {
      'curator-ts/nestjs': 'CuratorModule, getQueueToken',
      '@nestjs/common': 'Module',
      '@nestjs/core': 'NestFactory',
    },
    code: `
class App {}
const root = CuratorModule.forRoot({ connectString: process.env.CONNECT });
Module({ imports: [root, CuratorModule.registerQueue({ name: 'mail' })] })(App);
const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
const mails = app.get(getQueueToken('mail'));
await mails.add('ann');
equal((await mails.counts()).waiting, 1);
await app.close();`,
  },
  './console': {
    imports: { 'curator-ts/console': 'consoleHandler', 'node:events': 'once', 'node:http': 'createServer' },
    code: withClient(`
const web = createServer(consoleHandler(client, { authorize: () => 'read' }));
await once(web.listen(0, '127.0.0.1'), 'listening');
const response = await fetch('http://127.0.0.1:' + web.address().port + '/');
equal(response.status, 200);
match(await response.text(), /<script/);
web.close();
web.closeAllConnections();`),
  },
  './protocol': {
    imports: { 'curator-ts/protocol': 'JuteReader, JuteWriter' },
    code: `
const writer = new JuteWriter();
writer.writeString('hello');
equal(new JuteReader(writer.take()).readString(), 'hello');`,
  },
};
