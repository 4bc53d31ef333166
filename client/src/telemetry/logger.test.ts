import { Writable } from 'node:stream';
import createDebug from 'debug';
import { pino } from 'pino';
import { afterEach, describe, expect, it, vi } from 'vitest';
import winston from 'winston';
import { internalsOf } from '../client-internals.ts';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { checkLogger, debugLogger, describeError, type Logger, pinoLogger, winstonLogger } from './logger.ts';

const opened: AsyncDisposable[] = [];
afterEach(async () => {
  await Promise.all(opened.splice(0).map((each) => each[Symbol.asyncDispose]()));
});

function record() {
  const lines: string[] = [];
  const at = (level: keyof Logger) => (line: string) => void lines.push(`${level} ${line}`);
  const logger: Logger = { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  return { logger, lines, loud: () => lines.filter((line) => !line.startsWith('debug ')) };
}

async function started(logger: Logger) {
  const server = new FakeServer();
  const client = CuratorFramework.builder()
    .connectString(server.connectString)
    .sessionTimeoutMs(60_000)
    .retryPolicy(new RetryNTimes(20, 100))
    .logger(logger)
    .ports(server.ports)
    .build();
  opened.push(client);
  client.start();
  await server.clock.settle();
  return { server, client };
}

describe("a client's logger", () => {
  it('has one line when an outage begins and one when it ends, however many attempts there were', async () => {
    const { logger, lines, loud } = record();
    const { server, client } = await started(logger);
    const before = loud().length;
    server.stop();
    const read = client.getData('/');
    await server.clock.advance(25_000);
    server.start();
    await server.clock.advance(5000);
    await read;
    expect(loud().slice(before)).toEqual([
      expect.stringMatching(/^warn SUSPENDED \(zk1:2181: /),
      expect.stringMatching(/^info RECONNECTED: zk1:2181, session 0x1$/),
    ]);
    expect(lines.filter((line) => /^debug zk1:2181: Error: connect ECONNREFUSED/.test(line)).length).toBeGreaterThan(3);
    expect(lines.filter((line) => /^debug attempt 1 failed, next in 100 ms/.test(line))).toHaveLength(1);
  });

  it('has one line for a session that is lost', async () => {
    const { logger, loud } = record();
    const { server } = await started(logger);
    const before = loud().length;
    server.stop();
    await server.clock.advance(200_000);
    expect(
      loud()
        .slice(before)
        .map((line) => line.split(/[ :]/, 2).join(' ')),
    ).toEqual(['warn SUSPENDED', 'warn LOST']);
  });

  it('hears of background failures and of listeners that throw, with their stacks', async () => {
    const { logger, loud } = record();
    const { server, client } = await started(logger);
    internalsOf(client).reportError(new Error('nobody waits for this'));
    client.on('state', () => {
      throw new Error('a bad listener');
    });
    server.stop();
    await server.clock.advance(1000);
    expect(loud()).toContainEqual(
      expect.stringMatching(/^error in the background: Error: nobody waits for this\n\s+at /),
    );
    expect(loud()).toContainEqual(
      expect.stringMatching(/^error event state: a listener threw: Error: a bad listener\n\s+at /),
    );
  });

  it('hears the essence of a session that is used by itself', async () => {
    const { logger, loud } = record();
    const server = new FakeServer();
    const zookeeper = new ZooKeeper({ connectString: server.connectString, logger, ports: server.ports });
    opened.push(zookeeper);
    await server.clock.settle();
    server.stop();
    await server.clock.advance(10_000);
    expect(loud()).toEqual([
      'info connected to zk1:2181, session 0x1, timeout 30000 ms',
      expect.stringMatching(/^warn no connection, session 0x1 \(zk1:2181: /),
    ]);
  });
});

describe('the lines of recipes', () => {
  const entry = () => ({ line: 'won /100%d', path: '/100%d' });
  const fields = { session: '0x1', server: 'zk1:2181', state: 'CONNECTED', namespace: 'shop', path: '/100%d' };

  it.each([
    ['pino', (stream: Writable) => pinoLogger(pino(stream)), { level: 30, msg: 'won /100%d' }],
    [
      'winston',
      (stream: Writable) =>
        winstonLogger(winston.createLogger({ transports: new winston.transports.Stream({ stream }) })),
      { level: 'info', message: 'won /100%d' },
    ],
  ])('reach %s with fields, and are not built below its level', async (_, toLogger, expected) => {
    const records: unknown[] = [];
    const stream = new Writable({
      write(chunk, _encoding, done) {
        records.push(JSON.parse(String(chunk)));
        done();
      },
    });
    const { client } = await started(toLogger(stream));
    const unwanted = vi.fn(entry);
    internalsOf(client).log('debug', unwanted);
    internalsOf(client.usingNamespace('shop')).log('info', entry);
    await expect.poll(() => records.at(-1)).toMatchObject({ ...fields, ...expected });
    expect(unwanted).not.toHaveBeenCalled();
  });

  it('reach other loggers as text alone', async () => {
    const info = vi.fn();
    const { client } = await started({ ...record().logger, info });
    internalsOf(client).log('info', entry);
    expect(info.mock.lastCall).toEqual(['won /100%d']);
  });

  it('refuse a library in place of its logger', () => {
    expect(() => pinoLogger(pino as never)).toThrow('logger: it has no method debug');
    expect(() => winstonLogger(undefined as never)).toThrow('logger: it has no method log');
  });
});

describe('a logger', () => {
  it.each([
    ['console', console],
    ['one of four functions', record().logger],
  ])('may be %s', (_, logger) => {
    expect(checkLogger(logger)).toBe(logger);
  });

  it('needs all four levels', () => {
    const { error: _, ...three } = record().logger;
    expect(() => checkLogger(three as Logger)).toThrow('logger: it has no method error');
  });

  it('prints errors by default, and not twice in a row', () => {
    const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const logger = debugLogger('zookeeper:test');
    for (const level of ['debug', 'info', 'warn'] as const) logger[level]('not to be seen');
    for (const line of ['Error: one\n    at here (main.js:1:2)', 'Error: one\n    at here (main.js:1:2)', 'Error: two'])
      logger.error(line);
    const { calls } = written.mock;
    written.mockRestore();
    expect(calls).toEqual([
      ['zookeeper:test Error: one\n    at here (main.js:1:2)\n'],
      ['zookeeper:test Error: two\n'],
    ]);
  });

  it.each([
    ['zookeeper:test', true],
    ['zookeeper:*', true],
    ['app, *', true],
    ['app *:test', true],
    ['zookeeper', false],
    ['*,-zookeeper:*', false],
    ['-zookeeper:other', false],
    ['zookeeper.test', false],
    ['', false],
  ])('writes to the standard error output or not, with DEBUG=%s', (patterns, isWritten) => {
    vi.stubEnv('DEBUG', patterns);
    const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    debugLogger('zookeeper:test').warn('100 %s');
    const lines = written.mock.calls.map(([line]) => line);
    written.mockRestore();
    vi.unstubAllEnvs();
    expect(lines).toEqual(isWritten ? [expect.stringMatching(/^\S+Z zookeeper:test 100 %s\n$/)] : []);
  });

  it('is switched at run time by the package debug', () => {
    const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const logger = debugLogger('zookeeper:test');
    vi.stubEnv('DEBUG', undefined);
    createDebug.enable('zookeeper:*');
    logger.info('to be seen');
    createDebug.disable();
    logger.info('not to be seen');
    const { calls } = written.mock;
    written.mockRestore();
    vi.unstubAllEnvs();
    expect(calls).toEqual([[expect.stringContaining('to be seen')]]);
    expect(String(calls)).not.toContain('not to be seen');
  });

  it('is told of what is no error, too', () => {
    expect([describeError('text'), describeError(undefined), describeError(new TypeError('odd'))]).toEqual([
      'text',
      'undefined',
      'TypeError: odd',
    ]);
  });
});
