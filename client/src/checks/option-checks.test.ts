import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { connect } from '../framework/framework.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { transactionOp } from '../operations/transaction.ts';
import { started } from '../watch/watch-stream.fixture.ts';
import { checkOptions, optionNames } from './option-checks.ts';

const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
beforeEach(() => void warnings.mockClear());
afterAll(() => warnings.mockRestore());
const told = () => warnings.mock.calls.map(([warning]) => warning.message);

async function advancing<T>(server: FakeServer, call: Promise<T>): Promise<T> {
  call.catch(() => undefined);
  await server.clock.advance(1000);
  return call;
}

const NAMES = optionNames({ sessionTimeoutMs: true, retry: true, mode: true });

describe('options', () => {
  it.each([
    ['sessionTimeout', 'did you mean sessionTimeoutMs?'],
    ['sessiontimeoutms', 'did you mean sessionTimeoutMs?'],
    ['sesionTimeoutMs', 'did you mean sessionTimeoutMs?'],
    ['retryPolicy', 'did you mean retry?'],
    ['mdoe', 'did you mean mode?'],
    ['timeout', 'did you mean sessionTimeoutMs?'],
    ['spinDelay', 'did you mean retry?'],
    ['ephemeral', 'did you mean mode?'],
    ['colour', 'there are sessionTimeoutMs, retry, mode'],
  ])('%s is refused: %s', (name, advice) => {
    expect(() => checkOptions('call()', { [name]: 1 }, NAMES)).toThrow(
      `${name}: call() has no option "${name}": ${advice}`,
    );
  });

  it.each(['tz', 'ttl'])('%s is no typo of another short name', (name) => {
    expect(() => checkOptions('call()', { [name]: 1 }, optionNames({ id: true, acl: true }))).toThrow(
      'there are id, acl',
    );
  });

  it('pass if they are undefined, known or not', () => {
    expect(() =>
      checkOptions('call()', { colour: undefined, quiet: undefined }, optionNames({ quiet: 'flag' })),
    ).not.toThrow();
  });

  it.each(['true', 'false', '', 0, 1, null, {}])('%j is no flag', (quiet) => {
    expect(() => checkOptions('call()', { quiet }, optionNames({ quiet: 'flag' }))).toThrow(
      /^quiet: call\(\) takes true or false, not /,
    );
  });

  it('may be an AbortController, but not its signal, a copy of a handle, or an instance with a plain field', () => {
    const check = (options: object) => () => checkOptions('call()', options, optionNames({ signal: true }));
    const { signal } = new AbortController();
    expect(check(new AbortController())).not.toThrow();
    expect(check(signal)).toThrow('not a signal: pass { signal }');
    expect(check({ signal, token: 1n })).toThrow('no option "token"');
    expect(check(Object.assign(new (class Options {})(), { signal, ephemeral: true }))).toThrow(
      'no option "ephemeral"',
    );
  });

  it.each(['text', Buffer.from('bytes'), 5000, null, ['a'], () => 1])('%j in their place is refused', (options) => {
    expect(() => checkOptions('call()', options, NAMES)).toThrow(
      /^options: call\(\) takes an object with options, not /,
    );
  });
});

describe('a client', () => {
  it.each([
    ['connected', 'did you mean state?'],
    ['expired', 'did you mean state?'],
    ['lifeCycle', 'did you mean lifecycle?'],
    ['colour', 'there are state, error, lifecycle, watched'],
  ])('refuses a listener for %s', async (name, advice) => {
    const { client } = await started();
    expect(() => client.on(name, () => undefined)).toThrow(`event: there is no event "${name}": ${advice}`);
  });

  it('asks the retry policy that it was given as retryPolicy', async () => {
    const server = new FakeServer();
    server.fate = ({ operation }) => (operation === 'getData' ? 'lose request' : undefined);
    const retryPolicy = { nextDelayMs: vi.fn() };
    const client = await advancing(server, connect(server.connectString, { retryPolicy, ports: server.ports }));
    await expect(advancing(server, client.getData('/'))).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
    expect(retryPolicy.nextDelayMs).toHaveBeenCalledOnce();
    expect(told()).toEqual([]);
    await advancing(server, client.close());
  });

  it('refuses data where the options stand, and makes no znode', async () => {
    const { server, client } = await started();
    await expect(client.create('/a', 'text')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT', argument: 'options' });
    expect(server.received).toEqual([]);
  });

  it.each([
    ['create', () => transactionOp.create('/a', 'text'), 'a string'],
    ['setData', () => transactionOp.setData('/a', 'text', 0), 'a number'],
    ['delete', () => transactionOp.delete('/a', 0), 'a number'],
    ['check', () => transactionOp.check('/a', 99), 'a number'],
  ])('refuses a transaction with a %s that was made with something else than options', async (_, make, given) => {
    const { server, client } = await started();
    const refused = client.transaction([client.op.create('/b'), { ...make() }]);
    await expect(refused).rejects.toMatchObject({ code: 'INVALID_ARGUMENT', argument: 'options' });
    await expect(refused).rejects.toThrow(`an object with options, not ${given}`);
    expect(server.received).toEqual([]);
  });

  it.each([
    [undefined, 'the connect string must be a string, not undefined'],
    ['zk1:2181/app,zk2:2181/app', 'a chroot stands once, behind the last host'],
    ['zk1/app,zk2/app', 'a chroot stands once, behind the last host'],
  ])('refuses to connect to %s', async (connectString, message) => {
    await expect(connect(connectString)).rejects.toThrow(message);
  });

  it('takes a chroot with a comma', async () => {
    await expect(connect('127.0.0.1:1/a,b/c', { connectionTimeoutMs: 50 })).rejects.toThrow('127.0.0.1:1/a,b/c');
  });
});
