/** How a client gets over lost sessions, refused credentials, an ensemble that moves, and stalls of its own process. */
import { describe, expect, it } from 'vitest';
import { FixedEnsembleProvider } from '../connection/ensemble-provider.ts';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { pinoLogger } from '../telemetry/logger.ts';
import { CuratorFramework, connect } from './framework.ts';
import type { CuratorFrameworkBuilder } from './options.ts';

async function started(
  configure: (builder: CuratorFrameworkBuilder<CuratorFramework>, server: FakeServer) => unknown = () => undefined,
) {
  const server = new FakeServer();
  server.acceptsCredentials = true;
  const lines: { line: string }[] = [];
  const write = (fields: object, line: string) => void lines.push({ ...fields, line });
  const builder = CuratorFramework.builder()
    .connectString(server.connectString)
    .sessionTimeoutMs(4000)
    .connectionTimeoutMs(3000)
    .retryPolicy(new RetryNTimes(2, 100))
    .logger(pinoLogger({ debug: () => undefined, info: write, warn: write, error: write }))
    .ports(server.ports);
  configure(builder, server);
  const client = builder.build();
  const states: string[] = [];
  const errors: unknown[] = [];
  client.on('state', (state) => states.push(state));
  client.on('error', (error) => errors.push(error));
  client.start();
  await server.clock.settle();
  return { server, clock: server.clock, client, states, errors, lines };
}

describe('the former session', () => {
  it.each([undefined, 'lose request', 'lose reply', 'ignore'] as const)(
    'is closed before RECONNECTED; fate of the first attempt: %s',
    async (fate) => {
      const { server, clock, client, states } = await started();
      await client.create('/me', { mode: 'EPHEMERAL' });
      server.stop();
      await clock.advance(20_000);
      const fates = [fate];
      server.fate = ({ operation }) => (operation === 'closeSession' ? fates.shift() : undefined);
      const found: unknown[] = [];
      client.on('state', () => found.push({ paths: server.paths, sessions: server.sessions }));
      server.start();
      await clock.advance(10_000);
      expect(states).toEqual(['CONNECTED', 'SUSPENDED', 'LOST', 'RECONNECTED']);
      expect(found).toEqual([{ paths: [], sessions: [client.sessionId] }]);
    },
  );

  it('is closed also if its successor never connected', async () => {
    const { server, clock, client } = await started();
    server.stop();
    await clock.advance(5000);
    client.zookeeper.abandon();
    server.start();
    await clock.advance(5000);
    expect(server.sessions).toEqual([client.sessionId]);
  });

  it('does not delay close()', async () => {
    const { server, clock, client } = await started();
    server.fate = () => 'ignore';
    client.zookeeper.abandon();
    await clock.settle();
    await client.close();
    await clock.settle();
    expect(clock.timers).toBe(0);
  });
});

describe('credentials', () => {
  it('that are refused make connect reject', async () => {
    const { connectString, ports, clock } = new FakeServer();
    await expect(connect(connectString, { ports, authorization: [{ scheme: 'x', auth: 'y' }] })).rejects.toMatchObject({
      name: 'AuthFailedError',
    });
    await clock.settle();
    expect(clock.timers).toBe(0);
  });

  it('that are refused later are reported once, and tried every 5 seconds', async () => {
    const { server, clock, client, states, errors, lines } = await started((builder) =>
      builder.authorization('digest', 'a:b'),
    );
    server.acceptsCredentials = false;
    server.dropConnections();
    await clock.advance(2000);
    const first = client.sessionId;
    const call = client.sync('/').catch((error) => error);
    await clock.advance(50_000);
    expect(server.sessions).toEqual([first + 10n]);
    expect(await call).toMatchObject({ code: 'CONNECTION_LOSS', cause: { code: 'AUTH_FAILED' } });
    expect(errors).toMatchObject([{ code: 'AUTH_FAILED' }]);
    server.acceptsCredentials = true;
    await clock.advance(5000);
    expect(states).toEqual(['CONNECTED', 'SUSPENDED', 'RECONNECTED', 'LOST', 'RECONNECTED']);
    expect(lines).toHaveLength(states.length);
    expect(lines[3]?.line).toBe('LOST: session 0x1 has ended: the server did not accept the credentials');
  });

  it('that are added last over sessions, once each; refused ones are forgotten', async () => {
    const { server, clock, client, errors } = await started();
    await client.addAuth('digest', 'a:b');
    await client.usingNamespace('x').addAuth('digest', Buffer.from('a:b'));
    server.acceptsCredentials = false;
    await expect(client.addAuth('wrong', 'c')).rejects.toMatchObject({ code: 'AUTH_FAILED' });
    server.acceptsCredentials = true;
    await clock.settle();
    expect([client.state, server.credentials, errors]).toEqual(['RECONNECTED', ['digest a:b', 'digest a:b'], []]);
  });
});

describe('an ensemble provider', () => {
  it.each([true, false])(
    'is asked every second without a connection; updateServerList: %s',
    async (updateServerList) => {
      const provider = new FixedEnsembleProvider('old:1', { updateServerList });
      const { server, clock, client } = await started((builder) => builder.ensembleProvider(provider));
      server.stop();
      await clock.advance(20_000);
      provider.setConnectionString('new:1');
      await clock.advance(1000);
      expect(client.zookeeper.connectString).toBe('new:1');
      server.start();
      await clock.advance(3000);
      expect([client.state, client.zookeeper.server]).toEqual(['RECONNECTED', 'new:1']);
    },
  );

  it('that fails is reported once, and its last answer stays', async () => {
    const provider = new FixedEnsembleProvider('old:1');
    const { server, clock, client, errors } = await started((builder) => builder.ensembleProvider(provider));
    provider.getConnectionString = () => '';
    server.stop();
    await clock.advance(20_000);
    server.start();
    await clock.advance(3000);
    expect([client.state, errors]).toMatchObject(['RECONNECTED', [{ name: 'InvalidConnectStringError' }]]);
  });
});

describe('a process that stalls', () => {
  it.each([1700, 2000, 3000])('for %i ms keeps a healthy connection', async (stallMs) => {
    const { clock, states } = await started();
    await clock.advance(990);
    clock.freeze(stallMs);
    await clock.advance(10_000);
    expect(states).toEqual(['CONNECTED']);
  });

  it('gives a silent server half of the remaining lease', async () => {
    const { server, clock, client } = await started();
    server.answers = false;
    clock.freeze(3000);
    await clock.advance(499);
    expect(client.state).toBe('CONNECTED');
    await clock.advance(1);
    expect(client.state).toBe('SUSPENDED');
    await clock.advance(500);
    expect(client.state).toBe('LOST');
  });

  it('beyond its lease logs the session, the silence and the stall, with fields', async () => {
    const { clock, lines } = await started();
    clock.freeze(8000);
    await clock.advance(3000);
    expect(lines).toMatchObject([
      { state: 'CONNECTED', session: '0x1', server: 'zk1:2181' },
      { state: 'SUSPENDED', session: '0x1', server: 'zk1:2181' },
      { state: 'LOST', session: '0x1', server: 'zk1:2181' },
      { state: 'RECONNECTED', session: '0x2', server: 'zk1:2181' },
    ]);
    expect(lines[2]?.line).toMatch(/^LOST: session 0x1 .* nothing heard for 8000 ms.*blocked for at least 7333 ms/);
  });
});
