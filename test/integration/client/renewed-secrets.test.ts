/** The options that may come from a function. `interop/sasl/password-change` changes a real server's password. */
// @module-tag long
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { CuratorFramework, connect, RetryNTimes, ZooKeeper } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';

const authority = new CertificateAuthority();
const users = { mechanism: 'DIGEST-MD5', users: { ann: 'hush-ann', bob: 'hush-bob' } } as const;
const digest = (name: string) => `${name}:hush-${name}`;

/** Each place where a function may stand: the server's options, the secret of a name, and one that the server refuses. */
const PLACES = {
  sasl: {
    server: { sasl: users },
    toOptions: (ask) => ({ sasl: ask }),
    secretOf: (name) => ({ mechanism: 'DIGEST-MD5', username: name, password: `hush-${name}` }),
    refused: { mechanism: 'DIGEST-MD5', username: 'bob', password: 'hush-old' },
  },
  authorization: {
    toOptions: (ask) => ({ authorization: ask }),
    secretOf: (name) => [{ scheme: 'digest', auth: digest(name) }],
    refused: [{ scheme: 'unknown', auth: 'hush' }],
  },
  'the auth of an identity': {
    toOptions: (ask) => ({ authorization: [{ scheme: 'digest', auth: ask }] }),
    secretOf: digest,
  },
  tls: {
    server: { tls: authority.issue({ subject: 'CN=zk', hosts: ['127.0.0.1', 'zk1', 'zk2', 'zk3', 'zk4'] }) },
    toOptions: (ask) => ({ tls: ask }),
    secretOf: (name) => authority.issue({ subject: `CN=${name}` }),
    refused: { ...new CertificateAuthority().issue({ subject: 'CN=bob' }), ca: authority.cert },
  },
};

async function start(options = {}) {
  const server = await TestingServer.start({ maxSessionTimeoutMs: 60_000, ...options });
  const proxy = await TcpProxy.start(Number(server.connectString.split(':')[1]));
  const close = () => proxy.close().then(() => server.close());
  return { server, proxy, connectString: proxy.connectString, [Symbol.asyncDispose]: close };
}

const namesOf = async (client) => (await client.zookeeper.whoAmI()).map(({ user }) => user).join();

describe.each(Object.entries(PLACES))('a function for %s', (_, { server, toOptions, secretOf, refused }) => {
  const troubles = {
    throws: () => {
      throw new Error('the vault is sealed');
    },
    rejects: () => Promise.reject(new Error('the vault is sealed')),
    'returns nothing': async () => undefined,
    hangs: () => new Promise(() => undefined),
    ...(refused && { 'returns what the server refuses': async () => refused }),
  };

  it.concurrent.for(Object.entries(troubles))(
    'is asked for each connection, and costs neither session nor lock if it %s once',
    async ([, trouble], { expect }) => {
      await using run = await start(server);
      const answers = [];
      let name = 'ann';
      const ask = () => (answers.shift() ?? (() => sleep(1, secretOf(name))))();
      // Each of four hosts gets a quarter of the session timeout.
      const hosts = [1, 2, 3, 4].map((last) => run.connectString.replace('127.0.0.1', `zk${last}`)).join();
      const { transport, ...ports } = systemPorts();
      const resolve = (_host, done) => void setImmediate(done, ['127.0.0.1']);
      await using client = await connect(hosts, {
        ...toOptions(ask),
        sessionTimeoutMs: 8000,
        connectionTimeoutMs: 8000,
        connectionStateErrorPolicy: 'session',
        ensembleTracker: false,
        ports: { ...ports, transport: { ...transport, resolve } },
      });
      const held = await new InterProcessMutex(client, '/lock').acquire();
      const { sessionId } = client;
      expect(await namesOf(client)).toContain('ann');
      name = 'bob';
      answers.push(trouble);
      run.proxy.reset();
      await client.waitForState('RECONNECTED');
      expect([client.sessionId, held.isHeld(), answers]).toEqual([sessionId, true, []]);
      expect(await namesOf(client)).toContain('bob');
      expect(await namesOf(client)).not.toContain('ann');
    },
  );

  it.for([
    ['rejects', 'the vault is sealed'],
    ['hangs', 'no answer from the function of the option'],
  ])('that always %s is named by the error of connect, and opens no session', async ([trouble, text]) => {
    await using run = await start(server);
    const options = { ...toOptions(troubles[trouble]), connectionTimeoutMs: 100, timeoutMs: 300 };
    await expect(connect(run.connectString, options)).rejects.toThrow(text);
    expect(run.server.sessions).toEqual([]);
  });

  it('that is slower than an attempt serves a later one', async () => {
    await using run = await start(server);
    const options = { ...toOptions(() => sleep(700, secretOf('ann'))), connectionTimeoutMs: 600, timeoutMs: 20_000 };
    await using client = await connect(run.connectString, options);
    expect(await namesOf(client)).toContain('ann');
  });

  it('that answers after the close opens no connection', async () => {
    await using run = await start(server);
    const answer = sleep(20, secretOf('ann'));
    const zk = connect(run.connectString, { ...toOptions(() => answer), signal: AbortSignal.timeout(1) });
    await expect(zk).rejects.toThrow();
    await answer.then(() => sleep(50));
    expect(run.server.sessions).toEqual([]);
  });
});

describe.each(['sasl', 'authorization'] as const)('%s that the server goes on refusing', (place) => {
  const { server, toOptions, secretOf, refused } = PLACES[place];

  it('rejects connect at once', async () => {
    await using run = await start(server);
    await expect(
      connect(
        run.connectString,
        toOptions(async () => refused),
      ),
    ).rejects.toMatchObject({ code: 'AUTH_FAILED' });
  });

  it('ends the session with one error, and a later answer brings the client back', async () => {
    await using run = await start(server);
    let secret = secretOf('ann');
    await using client = await connect(run.connectString, { ...toOptions(async () => secret), sessionTimeoutMs: 1000 });
    const errors = [];
    client.on('error', (error) => void errors.push(error));
    secret = refused;
    run.proxy.reset();
    await expect.poll(() => errors.length, { timeout: 10_000 }).toBe(1);
    expect([client.state, errors[0].code, errors[0].message.includes('hush')]).toEqual(['LOST', 'AUTH_FAILED', false]);
    secret = secretOf('bob');
    await client.waitForState('RECONNECTED');
    expect([errors.length, await namesOf(client)]).toEqual([1, expect.stringContaining('bob')]);
  }, 30_000);
});

it('a ZooKeeper stops renewing a session in which it cannot log in', async () => {
  const { server, secretOf, refused } = PLACES.sasl;
  await using run = await start(server);
  let secret = secretOf('ann');
  await using zk = new ZooKeeper({ connectString: run.connectString, sessionTimeoutMs: 1000, sasl: () => secret });
  await zk.exists('/');
  secret = refused;
  run.proxy.reset();
  await expect
    .poll(() => [zk.state, run.server.sessions], { timeout: 10_000 })
    .toEqual([expect.stringMatching(/AUTH_FAILED|CLOSED/), []]);
}, 30_000);

it('the builder takes functions, and a mistake beside one is thrown at once', async () => {
  await using run = await start(PLACES.sasl.server);
  const builder = CuratorFramework.builder().connectString(run.connectString).retryPolicy(new RetryNTimes(1, 10));
  expect(() => builder.authorization('', () => 'a:b').build()).toThrow('without a scheme');
  builder.authorization('digest', async () => digest('bob')).sasl(async () => PLACES.sasl.secretOf('ann'));
  await using client = builder.build().start();
  await client.blockUntilConnected();
  expect(await namesOf(client)).toMatch(/ann.*bob|bob.*ann/);
});

it('only a refusal of DIGEST-MD5 names fips-mode', async () => {
  await using run = await start(PLACES.sasl.server);
  await using plain = await start();
  const other = { mechanism: { initiate: () => ({ step: () => ({ token: Buffer.from('other'), complete: false }) }) } };
  for (const { connectString } of [run, plain]) {
    await expect(connect(connectString, { sasl: PLACES.sasl.refused })).rejects.toThrow(
      'unless it has fips-mode=false',
    );
    await expect(connect(connectString, { sasl: other })).rejects.toThrow(/^(?!.*fips)SASL authentication/);
  }
});
