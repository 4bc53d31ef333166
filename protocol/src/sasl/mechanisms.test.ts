import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import { SaslConversation } from './conversation.ts';
import { digestMd5Client, digestMd5Server, type SaslEnvironment } from './digest-md5.ts';
import { type GssContext, gssapiClient, gssapiServer } from './gssapi.ts';
import type { SaslExchange } from './mechanism.ts';

const recorded = (name: string) =>
  JSON.parse(readFileSync(new URL(`../../fixtures/${name}.json`, import.meta.url), 'utf8'));
const HEADER_BYTES = { client: 12, server: 20, initiator: 16, acceptor: 16 };
const tokensOf = (frames: { from: keyof typeof HEADER_BYTES; hex?: string }[]) =>
  frames.map(({ from, hex = '' }) => Buffer.from(hex, 'hex').subarray(HEADER_BYTES[from]));
const EMPTY = Buffer.alloc(0);

describe('DIGEST-MD5', () => {
  const { exchanges } = recorded('sasl-digest-md5');
  const [java = [], kazoo = []] = [exchanges[0], exchanges[5]].map(({ frames }) =>
    tokensOf(frames.slice(3)).map(String),
  );
  const quorum = tokensOf(recorded('sasl-quorum').exchanges[1].frames.slice(1)).map(String);
  /** Repeats the last nonce of a recorded token. */
  const replaying = (token: string, port: SaslEnvironment['port'] = 'client'): SaslEnvironment => ({
    port,
    md5: (bytes) => createHash('md5').update(bytes).digest(),
    randomBytes: () => Buffer.from(/.*nonce="(.*?)"/.exec(token)?.[1] ?? '', 'base64'),
  });
  const answer = async (exchange: SaslExchange, token: string) =>
    String((await exchange.step(Buffer.from(token))).token);
  const bob = { username: 'bob', password: 'bobsecret', port: 'client' } as const;
  const ofJava = [
    { ...bob, tokens: java },
    { username: 'zk', password: 'quorumsecret', port: 'quorum' as const, tokens: quorum },
  ];

  test.each(['client', 'quorum'] as const)('an empty password admits nobody on the %s port', async (port) => {
    const environment = replaying('nonce="AAAA"', port);
    const client = digestMd5Client({ username: 'bob', password: '' }, environment).initiate({ host: 'zk' });
    const server = digestMd5Server({ bob: '' }, environment).accept();
    client.step(EMPTY);
    const response = await answer(client, await answer(server, ''));
    await expect(answer(server, response)).rejects.toThrow('user "bob" has an empty password');
  });

  test.each(ofJava)(
    "the client sends Java's bytes on the $port port",
    async ({ tokens: [challenge = '', response = '', proof = ''], ...account }) => {
      const client = digestMd5Client(account, replaying(response, account.port)).initiate({ host: 'zk' });
      client.step(EMPTY);
      expect(await answer(client, challenge)).toBe(response);
      expect(client.step(Buffer.from(proof))).toEqual({ complete: true });
    },
  );

  test.each([...ofJava, { ...bob, tokens: kazoo }])(
    "the server sends Java's bytes in recording %#",
    async ({ tokens: [challenge = '', response = '', proof], username, password, port }) => {
      const server = digestMd5Server({ [username]: password }, replaying(challenge, port)).accept();
      expect(await answer(server, '')).toBe(challenge);
      expect(await answer(server, response)).toBe(proof);
    },
  );

  const [challenge = '', response = ''] = java;

  test('the client rejects a server that does not know the password', async () => {
    const client = digestMd5Client(bob, replaying(response)).initiate({ host: 'zk' });
    client.step(EMPTY);
    await answer(client, challenge);
    await expect(answer(client, `rspauth=${'0'.repeat(32)}`)).rejects.toThrow('did not prove');
  });

  test.each([
    ['nc=00000001', 'nc=00000002', 'wrong nc'],
    ['nonce="P', 'nonce="Q', 'wrong nonce'],
    ['realm="zk', 'realm="', 'wrong realm'],
    ['zookeeper/', 'imap/', 'wrong digest-uri'],
    ['qop=auth', 'qop=auth-conf', 'wrong qop'],
    [/response=\w+/, 'response=""', 'wrong password of user "bob"'],
    [/response=\w+,/, '', 'has no response'],
    ['"bob"', '"constructor"', 'unknown user "constructor"'],
    [/$/, ',username="super"', 'repeats a directive'],
    [/"$/, '', 'not DIGEST-MD5'],
    [/$/, ' '.repeat(4096), 'too long'],
  ])('the server rejects a response with another %s', async (from, to, message) => {
    const server = digestMd5Server({ bob: 'bobsecret' }, replaying(challenge)).accept();
    server.step(EMPTY);
    await expect(answer(server, response.replace(from, to))).rejects.toThrow(message);
  });
});

describe('GSSAPI follows the recorded exchange', () => {
  const [ticket = EMPTY, offer = EMPTY, choice = EMPTY] = tokensOf(recorded('sasl-gssapi').frames.slice(2));
  /** A wrap token without encryption has 16 bytes of header and 12 of checksum (RFC 4121). */
  const unwrap = (token: Uint8Array) => Uint8Array.from(token.subarray(16, -12));
  const using = (step: GssContext['step']) => {
    const context = { step, unwrap, wrap: (bytes: Uint8Array) => bytes };
    return { mechanism: 'GSSAPI', provider: { initiate: () => context, accept: () => context } } as const;
  };

  test('as the client', async () => {
    const client = gssapiClient(
      using(() => ({ token: ticket, complete: true })),
      'zookeeper/_HOST',
    ).initiate({ host: 'zk' });
    expect(await client.step(EMPTY)).toEqual({ token: ticket, complete: false });
    expect(await client.step(offer)).toEqual({ token: unwrap(choice).subarray(0, 4), complete: true });
  });

  test('as the server, which takes the name from the ticket alone', async () => {
    const server = gssapiServer(using(() => ({ complete: true, peerName: 'other@TEST.LOCAL' }))).accept();
    expect(await server.step(ticket)).toEqual({ token: unwrap(offer), complete: false });
    expect(await server.step(choice)).toEqual({ complete: true, peerName: 'other@TEST.LOCAL' });
  });
});

describe('a conversation', () => {
  test('fails after 10 steps', () => {
    const conversation = new SaslConversation(() => ({ step: () => ({ complete: false }) }));
    const failed: boolean[] = [];
    for (let count = 0; count < 11; count++) conversation.step(EMPTY, (outcome) => failed.push('error' in outcome));
    expect(failed.indexOf(true)).toBe(10);
  });

  test('fails at a token out of turn, drops the late result, and closes the exchange once', async () => {
    const [done, close, result] = [vi.fn(), vi.fn(), Promise.resolve({ complete: true })];
    const conversation = new SaslConversation(() => ({ step: () => result, close }));
    conversation.step(EMPTY, done);
    conversation.step(EMPTY, done);
    await result;
    conversation.close();
    expect(done.mock.calls).toMatchObject([[{ error: { message: 'a token arrived out of turn' } }]]);
    expect(close).toHaveBeenCalledOnce();
  });
});
