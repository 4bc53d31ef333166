/**
 * A library may bring today's copy of the package, and get its application's client, which is of an earlier release (decision 6).
 * Each recipe and stream of today must work on that client.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Registry } from 'prom-client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { closeOnSignals, hasCode, isRetryable } from 'zookeeper-client-ts';
import * as clientStreams from 'zookeeper-client-ts/rx';
import { consoleHandler } from 'zookeeper-console-ts/handler';
import * as recipes from 'zookeeper-recipes-ts';
import { collectMetrics } from 'zookeeper-recipes-ts/prom-client';
import * as recipeStreams from 'zookeeper-recipes-ts/rx';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { startOldRelays } from '../../support/client/zookeeper-3.5.fixture.ts';
import { STATUSES, walk } from '../../support/console/mounted.fixture.ts';
import { describeSince } from '../releases.ts';
import { USES, until } from './recipe-uses.js';
import { untilAborted, versions } from './versions.ts';

const { released } = versions;

/** The public functions and classes that get no client, and no recipe. */
const WITHOUT_CLIENT = [
  ...['Ownership', 'OwnershipGroup', 'HeldTogether', 'deserialize', 'json', 'withTrace'],
  ...['JsonInstanceSerializer', 'UriSpec', 'buildUri', 'makeServiceInstance'],
  ...['RandomStrategy', 'RoundRobinStrategy', 'StickyStrategy', 'WeightedStrategy'],
];

/** With a logger, the recipes build all their lines, and the client prints no losses. */
const logger = Object.fromEntries(['debug', 'info', 'warn', 'error'].map((level) => [level, () => undefined]));

const connect = (connectString) => released.connect(connectString, { ...released.recommended, logger });

async function build(connectString) {
  const client = released.CuratorFramework.builder()
    .connectString(connectString)
    .retryPolicy(new released.RetryForever(10))
    .logger(logger)
    .build();
  await client.start().blockUntilConnected();
  await client.create('/app');
  return client;
}

/** Runs `test` with a released client, which must report no error but those of an outage. */
async function withClient(open, test) {
  // Empty containers stay, so that a use can list them at any time.
  await using server = await TestingServer.start({ extendedTypesEnabled: true, containerCheckIntervalMs: 3_600_000 });
  await using client = await open(server.connectString);
  // A recipe's loop reports a TypeError and tries again, so the test would only time out.
  const failed = new Promise((_, reject) =>
    client.on('error', (error) => isRetryable(error) || hasCode(error, 'SESSION_FAILED') || reject(error)),
  );
  await Promise.race([failed, test(client, server)]);
  await Promise.race([failed, client.close()]);
}

/** Resolves when the client has gone through that state, and is connected again. */
async function recover(client, state, harm) {
  const states = [];
  const stop = client.on('state', (each) => states.push(each));
  await harm();
  await until(() => states.includes(state) && states.at(-1), 'RECONNECTED');
  stop();
}

const expire = (client, server) => recover(client, 'LOST', () => server.expireSession(client.sessionId));

describeSince('dd7f5f9', "today's recipes on a released client", () => {
  // A client warns of an option that it does not know.
  const warnings = [];
  const onWarning = ({ name, message }) => name === 'ZooKeeperWarning' && warnings.push(message);
  beforeAll(() => void process.on('warning', onWarning));
  afterAll(() => {
    process.off('warning', onWarning);
    expect(warnings).toEqual([]);
  });

  it('are all on the list', () =>
    withClient(connect, async (client) => {
      const { watch, ...others } = { ...recipes, ...recipeStreams, ...clientStreams };
      const names = Object.entries(others).flatMap(([name, value]) =>
        typeof value === 'function' && !(value.prototype instanceof Error) ? name : [],
      );
      const streams = Object.keys(watch(client, '/')).map((name) => `watch().${name}`);
      expect([...Object.keys(USES), ...WITHOUT_CLIENT].sort()).toEqual([...names, ...streams].sort());
    }));

  describe.concurrent.each(Object.entries(USES))('%s', (_, use) => {
    it('goes on after a restart of the server, with the recommended options', () =>
      withClient(connect, (client, server) => use(client, () => recover(client, 'SUSPENDED', () => server.restart()))));

    it('goes on in a new session, in a namespace of a client from the builder', () =>
      withClient(build, (client, server) => use(client.usingNamespace('app'), () => expire(client, server))));
  });

  // A client before 0.4.0 can't wait to learn what the server has.
  it.concurrent.each(['watchJob$', 'watch().data$', 'watch().tree$'])('%s works on ZooKeeper 3.5', async (name) => {
    await using server = await TestingServer.start();
    await using relays = await startOldRelays(server.connectString);
    await using client = await build(relays.connectString);
    await USES[name](client, async () => undefined);
    expect(relays.refused.flat()).not.toEqual([]);
  });

  it.concurrent('a drain waits for the running job and message, and stops the holders of locks and leaderships', () =>
    withClient(connect, async (client) => {
      const undo = closeOnSignals(client, { closeAtExit: false });
      const [running, ended] = [new Set(), new Set()];
      const gate = new AbortController();
      const run = async (name, signal) => {
        running.add(name);
        await untilAborted(signal);
        ended.add(name);
      };
      const jobs = new recipes.JobQueue(client, '/jobs');
      await jobs.addBulk([{ data: 1 }, { data: 2 }]);
      jobs.work(() => run('job', gate.signal));
      const messages = new recipes.DistributedQueue(client, '/messages', { lockPath: '/locks' });
      await messages.put(Buffer.from('item'));
      messages.onMessage(() => run('message', gate.signal));
      recipes.lead(client, '/leader', ({ signal }) => run('leader', signal));
      recipes.shards(client, '/shards', { keys: ['a'], settleMs: 0 }, (_, { signal }) => run('shard', signal));
      const locked = new recipes.InterProcessMutex(client, '/lock').using(({ signal }) => run('lock', signal));
      await until(() => running.size, 5).finally(undo);

      const drained = client.drain().then(() => ended.size);
      await until(() => [...ended].sort(), ['leader', 'lock', 'shard']);
      gate.abort();
      expect(await drained).toBe(5);
      await locked;
      expect(await jobs.counts()).toMatchObject({ done: 1, waiting: 1, running: 0 });
      expect(await client.getChildren('/messages')).toEqual([]);
    }));

  it.concurrent('closing the client ends what waits, and completes the streams', () =>
    withClient(connect, async (client) => {
      const held = await new recipes.InterProcessMutex(client, '/lock').acquire();
      const job = await new recipes.JobQueue(client, '/jobs').add('data');
      const waits = Promise.allSettled([new recipes.InterProcessMutex(client, '/lock').acquire(), job.result()]);
      const changes = [];
      const completed = clientStreams.watch(client, '/jobs').tree$.forEach(({ kind }) => void changes.push(kind));
      await until(() => changes.includes('synced'), true);
      await client.close();
      await completed;
      expect((await waits).map(({ reason }) => reason?.code)).toEqual(['CLIENT_CLOSED', 'CLIENT_CLOSED']);
      expect(held.signal.reason).toMatchObject({ reason: 'CLIENT_CLOSED' });
    }));

  it('the metrics count the requests of the client, and the locks on it', async () => {
    const registry = new Registry();
    const stop = collectMetrics({ registry });
    try {
      await withClient(connect, async (client) => {
        await new recipes.InterProcessMutex(client, '/r').using(async () => {
          const text = await registry.metrics();
          expect(text).toMatch(/^zookeeper_client_request_duration\w*_count\S* [1-9]/m);
          expect(text).toMatch(/^zookeeper_ownership_changes_total\S*"won"} 1$/m);
        });
      });
    } finally {
      stop();
    }
  });

  it('the mounted console answers all its calls', () =>
    withClient(build, async (client) => {
      const http = createServer(consoleHandler(client.usingNamespace('app'), { authorize: () => 'write' }));
      await once(http.listen(0, '127.0.0.1'), 'listening');
      try {
        const url = `http://127.0.0.1:${http.address().port}/zookeeper/`;
        expect(await walk(url, 'app', {})).toEqual(STATUSES.writer);
        expect(await client.checkExists('/app/made')).toBeDefined();
      } finally {
        http.close().closeAllConnections();
      }
    }));
});
