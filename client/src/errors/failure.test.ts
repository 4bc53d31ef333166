import { describe, expect, it } from 'vitest';
import { describeFailure, FAILURE_BYTES_MAX, readFailure } from './failure.ts';

const SECRET = 'Bearer hunter2';
const withCode = (message: string, code: unknown) => Object.assign(new Error(message), { code });
const refuse = () => {
  throw new Error('no');
};

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

function cycle(): Error {
  const error = new AggregateError([], 'again');
  error.errors.push(error, error);
  return Object.assign(error, { cause: error });
}

const endless = (): object => ({
  message: 'deeper',
  get cause() {
    return endless();
  },
  get errors() {
    return [endless(), endless()];
  },
});

const bushy = (unit: string, depth = 2): object => ({
  ...{ name: unit.repeat(500), code: unit.repeat(500), message: unit.repeat(1e5), stack: unit.repeat(1e5) },
  ...(depth > 0 && { cause: bushy(unit, depth - 1), errors: Array(1000).fill(bushy(unit, depth - 1)) }),
});

describe('a failure', () => {
  it('keeps the code, the causes and the inner errors', () => {
    const inner = new AggregateError([withCode('refused', 'ECONNREFUSED'), withCode('gone', 14), 'text'], 'all failed');
    expect(readFailure(new TypeError('fetch failed', { cause: inner }))).toMatchObject({
      name: 'TypeError',
      stack: expect.stringContaining('failure.test'),
      cause: {
        message: 'all failed',
        errors: [
          { message: 'refused', code: 'ECONNREFUSED', stack: expect.any(String) },
          { code: 14 },
          { message: 'text' },
        ],
      },
    });
  });

  it.each<[string, unknown]>([
    ['a field', Object.assign(new Error('401'), { config: { headers: { authorization: SECRET } } })],
    ['a thrown object', { status: 401, token: SECRET }],
    ['a cause', new Error('401', { cause: { token: SECRET } })],
    ['an inner error', new AggregateError([{ token: SECRET }, [SECRET]])],
    ['a code', withCode('401', { token: SECRET })],
    ['a message', { message: { token: SECRET } }],
    ['the methods for its text', { toString: () => SECRET, toJSON: () => SECRET }],
    ['the source of a function', () => 'Bearer hunter2'],
  ])('leaves out a secret in %s', (_where, thrown) => {
    expect(JSON.stringify(readFailure(thrown))).not.toContain(SECRET);
  });

  it.each<[string, unknown]>([
    ['undefined', undefined],
    ['a symbol', Symbol('s')],
    ['a bigint as its code', withCode('big', 1n)],
    ['an object without a prototype', Object.create(null)],
    ['getters that throw', new Proxy({}, { get: refuse })],
    ['a revoked proxy', revoked()],
    ['a list that throws', { errors: revoked(), cause: revoked() }],
    ['a cycle', cycle()],
    ['causes without end', endless()],
    ['huge texts', bushy('x')],
    ['huge texts of control characters', bushy('\u0001')],
    ['huge texts of emoji', bushy('😀')],
  ])('of %s fits into its limit, and has a text', (_what, thrown) => {
    const failure = readFailure(thrown);
    expect(Buffer.byteLength(JSON.stringify(failure))).toBeLessThanOrEqual(FAILURE_BYTES_MAX);
    expect(describeFailure(failure, { stack: true })).toContain(`${failure.name}: `);
  });

  it('names an error that contains itself once more, and stops there', () => {
    expect(describeFailure(readFailure(cycle()))).toBe(
      'AggregateError: again [AggregateError: again; AggregateError: again]; caused by AggregateError: again',
    );
  });

  it('says how many inner errors it leaves out', () => {
    const { errors } = readFailure(new AggregateError(Array.from({ length: 1000 }, (_, at) => new Error(`${at}`))));
    expect(errors?.slice(-2).map(({ message }) => message)).toEqual(['9', '990 more are left out']);
  });

  it('keeps the frames and the cause of an error with a huge message', () => {
    const failure = readFailure(new Error('x'.repeat(1e6), { cause: 'the reason' }));
    expect(describeFailure(failure, { stack: true })).toMatch(
      /x\n {4}at .*failure\.test[\s\S]*\ncaused by Error: the reason$/,
    );
  });

  it('is described with the stack of each error', () => {
    const at = (name: string) => `Error: at first\n    at ${name} (main.js:1:2)`;
    const errors = [{ message: 'refused', code: 'E1', stack: at('dial') }];
    const thrown = {
      message: 'failed',
      stack: at('send'),
      cause: { message: 'all', stack: 'fetch@main.js:3', errors },
    };
    expect(describeFailure(readFailure(thrown), { stack: true }).split('\n')).toEqual([
      'Error: failed',
      '    at send (main.js:1:2)',
      'caused by Error: all',
      'fetch@main.js:3',
      '  including Error: refused (code E1)',
      '      at dial (main.js:1:2)',
    ]);
  });
});
