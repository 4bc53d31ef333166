/** SASL between our client and our server. */
import { inspect } from 'node:util';
import { describe, expect, it, vi } from 'vitest';
import { CREATOR_ALL_ACL, connect, Permission, type SaslCredentials, ZooKeeper } from 'zookeeper-client-ts';
import { ErrorCode, operations } from 'zookeeper-protocol-ts';
import type { SaslStep } from 'zookeeper-protocol-ts/internal';
import { TestingClock, TestingServer, type TestingServerOptions } from 'zookeeper-server-ts/testing';
import { RawConnection } from '../../support/server/raw-connection.ts';

const sasl = {
  mechanism: 'DIGEST-MD5',
  users: { bob: 'hush-bob', eve: 'hush-eve', super: 'hush-super', root: 'hush-root' },
} as const;
const REQUIRED = { requiredAuthSchemes: ['sasl'] };
const as = (username: string, password = `hush-${username}`): SaslCredentials => ({
  mechanism: 'DIGEST-MD5',
  username,
  password,
});
const only = (scheme: string, id: string) => ({ acl: [{ perms: Permission.ALL, id: { scheme, id } }] });
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'OK',
    ({ code }) => code,
  );

async function start(options: TestingServerOptions = {}) {
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const server = await TestingServer.start({
    sasl,
    maxSessionTimeoutMs: 60_000,
    runLog: { info: write, warn: write, error: write },
    ...options,
  });
  const open = (credentials?: SaslCredentials) =>
    new ZooKeeper({ connectString: server.connectString, sasl: credentials });
  return Object.assign(server, { lines, open });
}

/** A mechanism of one token, which is the name. */
const claiming = (name: string): SaslCredentials => ({
  mechanism: { initiate: () => ({ step: async () => ({ token: Buffer.from(name), complete: true }) }) },
});
const believe = async (token: Uint8Array): Promise<SaslStep> => ({ complete: true, peerName: String(token) });

it('ACLs match SASL users, the user super, super users and letAnySaslUserDoX', async () => {
  await using server = await start({ sasl: { ...sasl, superUsers: ['root'] }, anySaslUserId: 'all' });
  await using bob = server.open(as('bob'));
  await bob.create('/bob', { acl: CREATOR_ALL_ACL });
  await bob.create('/all', only('sasl', 'all'));
  await bob.create('/digest', only('digest', 'a:b'));
  expect(await codeOf(bob.create('/bad', only('sasl', 'a@b@c')))).toBe('INVALID_ACL');
  const reads = async (credentials?: SaslCredentials) => {
    await using zk = server.open(credentials);
    return (await Promise.all(['/bob', '/all', '/digest'].map((path) => codeOf(zk.getData(path))))).join(' ');
  };
  expect(await reads()).toBe('NO_AUTH NO_AUTH NO_AUTH');
  expect(await reads(as('eve'))).toBe('NO_AUTH OK NO_AUTH');
  expect(await reads(as('bob'))).toBe('OK OK NO_AUTH');
  expect(await reads(as('super'))).toBe('OK OK NO_AUTH');
  expect(await reads(as('root'))).toBe('OK OK OK');
});

it.each([
  [{}, as('bob', 'hush-wrong'), 'wrong password, unknown user', 'wrong password of user "bob"'],
  [REQUIRED, as('bob', 'hush-wrong'), 'wrong password, unknown user', 'wrong password of user "bob"'],
  [{}, as('nobody', 'hush-bob'), 'wrong password, unknown user', 'unknown user "nobody"'],
  [{}, as('nobody', ''), 'wrong password, unknown user', 'unknown user "nobody"'],
  [{ sasl: { ...sasl, allowFailedClients: true } }, as('bob', ''), 'allowSaslFailedClients', 'wrong password'],
  [{ sasl: undefined }, as('bob'), 'the server has no SASL configured', 'no SASL configured'],
])(
  'a failed login gives one error and one log line, without secrets (%#)',
  async (options, credentials, message, line) => {
    await using server = await start(options);
    await using other = server.open('sasl' in options ? undefined : as('bob'));
    await other.exists('/');
    const error = await connect(server.connectString, { sasl: credentials }).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'AUTH_FAILED', message: expect.stringContaining(message) });
    expect(server.lines.filter((each) => each.includes('SASL'))).toEqual([expect.stringContaining(line)]);
    expect(inspect([error, server.lines, other], { depth: 9 })).not.toMatch(/hush|nonce/);
    await other.create('/unaffected');
  },
);

it('allowFailedClients keeps a failed client without an identity, unless SASL is required', async () => {
  const failOn = async ({ port }: TestingServer) => {
    const { connection } = await RawConnection.withSession(port);
    for (const token of ['', 'wrong']) await connection.call(operations.sasl, { token: Buffer.from(token) });
    return connection;
  };
  const lenient = { sasl: { ...sasl, allowFailedClients: true } };
  await using server = await start(lenient);
  const create = { path: '/a', data: null, acl: CREATOR_ALL_ACL, flags: 0 };
  expect(await (await failOn(server)).call(operations.create, create)).toMatchObject({ err: ErrorCode.INVALID_ACL });
  await using strict = await start({ ...lenient, ...REQUIRED, clock: new TestingClock() });
  await (await failOn(strict)).closed;
});

it('names a wrong option, and not its value', async () => {
  await using server = await start();
  for (const wrong of [
    'bob:hush',
    { username: 'bob', password: 'hush' },
    { ...as('bob'), password: 5 },
    { mechanism: 'GSSAPI' },
  ]) {
    await expect(connect(server.connectString, { sasl: wrong as never })).rejects.toMatchObject({
      argument: 'sasl',
      message: expect.not.stringContaining('hush'),
    });
  }
});

it('shortens the principals of the local realm only', async () => {
  await using server = await start({
    sasl: {
      mechanism: { accept: () => ({ step: believe }) },
      shortNames: { realm: 'R', removeHost: true, removeRealm: true },
    },
  });
  for (const [principal, user] of [
    ['kafka/h@R', 'kafka'],
    ['kafka/h@OTHER', 'kafka/h@OTHER'],
  ]) {
    await using zk = server.open(claiming(principal));
    expect(await zk.whoAmI()).toContainEqual({ authScheme: 'sasl', user });
  }
});

it('closes both exchanges when the client gives up on a mechanism that never answers', async () => {
  const [clock, close, step] = [new TestingClock(), vi.fn(), vi.fn(() => new Promise<SaslStep>(() => undefined))];
  await using server = await start({ clock, sasl: { mechanism: { accept: () => ({ step, close }) } } });
  const mechanism = { initiate: () => ({ step: () => ({ complete: false }), close }) };
  const outcome = codeOf(connect(server.connectString, { clock, sasl: { mechanism } }));
  await expect.poll(() => step).toHaveBeenCalled();
  await clock.advance(16_000);
  expect(await outcome).toBe('CONNECTION_LOSS');
  await expect.poll(() => close.mock.calls.length - 2 * step.mock.calls.length).toBe(0);
});

describe('where authentication is required', () => {
  it('no request runs without it, or in the middle of an exchange', async () => {
    await using server = await start(REQUIRED);
    await using stranger = server.open();
    await Promise.all(
      ['/a', '/b'].map((path) => expect(stranger.create(path)).rejects.toThrow('the server requires SASL')),
    );
    expect(stranger.state).toBe('AUTH_FAILED');
    const { connection } = await RawConnection.withSession(server.port);
    await connection.call(operations.sasl, { token: Buffer.alloc(0) });
    expect((await connection.ping()).err).toBe(ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    await connection.closed;
    await using bob = server.open(as('bob'));
    expect([await bob.exists('/a'), await bob.exists('/b')]).toEqual([undefined, undefined]);
  });

  it('an identity of any listed scheme is enough', async () => {
    await using server = await start({ requiredAuthSchemes: ['sasl', 'digest'] });
    await using client = await connect(server.connectString, { authorization: [{ scheme: 'digest', auth: 'a:b' }] });
    await client.create('/a');
  });

  it('a client keeps its session and watches over a restart, and closes a session that it gave up', async () => {
    await using server = await start(REQUIRED);
    await using client = await connect(server.connectString, { sasl: as('bob') });
    const watcher = vi.fn();
    await client.create('/mine', { mode: 'EPHEMERAL', acl: CREATOR_ALL_ACL });
    await client.zookeeper.getData('/mine', { watcher });
    await server.restart();
    await client.setData('/mine', 'x');
    expect(watcher).toHaveBeenCalledOnce();
    client.zookeeper.abandon();
    expect(await client.checkExists('/mine')).toBeUndefined();
  });

  it('a running client reports rejected credentials once, lets its session expire, and keeps trying', async () => {
    const [clock, step, onError] = [new TestingClock(), vi.fn(believe), vi.fn()];
    await using server = await start({ ...REQUIRED, clock, sasl: { mechanism: { accept: () => ({ step }) } } });
    await using client = await connect(server.connectString, {
      clock,
      sasl: claiming('bob'),
      sessionTimeoutMs: 20_000,
    });
    client.on('error', onError);
    await client.create('/mine', { mode: 'EPHEMERAL' });
    const session = client.sessionId.toString(16);
    step.mockRejectedValue(new Error('the account is locked'));
    await server.restart();
    const since = clock.now();
    await clock.advance(60_000);
    expect(step.mock.calls.length).toBeGreaterThan(4);
    expect(step.mock.calls.length).toBeLessThanOrEqual(3 + (clock.now() - since) / 5000);
    expect(client.state).toBe('LOST');
    expect(server.lines.filter((line) => line.includes(session)).join()).toMatch(/expire/);
    step.mockImplementation(believe);
    await clock.advance(6000);
    await client.create('/mine');
    expect(onError.mock.calls).toMatchObject([[{ code: 'AUTH_FAILED' }]]);
  });

  it('a client without SASL reports that once, and stays LOST until the server admits it', async () => {
    const [clock, onError, onState, requiredAuthSchemes] = [new TestingClock(), vi.fn(), vi.fn(), ['sasl']];
    await using server = await start({ requiredAuthSchemes, clock });
    await using client = await connect(server.connectString, { clock });
    client.on('error', onError);
    client.on('state', (state) => onState(state));
    await expect(client.create('/a')).rejects.toThrow('the server requires SASL');
    await clock.advance(30_000);
    requiredAuthSchemes.pop();
    await clock.advance(6000);
    await client.create('/a');
    expect(onState.mock.calls.flat()).toEqual(['LOST', 'RECONNECTED']);
    expect(onError).toHaveBeenCalledOnce();
  });
});
