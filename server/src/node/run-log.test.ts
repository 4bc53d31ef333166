import { describe, expect, test, vi } from 'vitest';
import { TextRunLog, withoutFailures } from './run-log.ts';

describe('TextRunLog', () => {
  const makeLog = (myid?: number) => {
    const lines: string[] = [];
    const now = () => new Date(2026, 10, 23, 3, 1, 2, 7);
    const log = new TextRunLog({
      output: (line) => lines.push(line) > 0,
      now,
      ...(myid === undefined ? {} : { myid }),
    });
    return { log, lines };
  };

  test('writes lines in the form of the original, in local time', () => {
    const { log, lines } = makeLog(1);
    log.info('serving');
    log.warn('slow');
    log.error('broken');
    expect(lines).toEqual([
      '2026-11-23 03:01:02,007 [myid:1] - INFO  - serving\n',
      '2026-11-23 03:01:02,007 [myid:1] - WARN  - slow\n',
      '2026-11-23 03:01:02,007 [myid:1] - ERROR - broken\n',
    ]);
  });

  test.each([
    ['debug', 'debug info warn error'],
    ['info', 'info warn error'],
    ['warn', 'warn error'],
    ['error', 'error'],
  ] as const)('at the level %s writes %s, the audit log and announcements', (level, written) => {
    const lines: string[] = [];
    const log = new TextRunLog({ output: (line) => lines.push(JSON.parse(line).msg) > 0, format: 'json', level });
    for (const each of ['debug', 'info', 'warn', 'error'] as const) log[each](each);
    log.logWithFields('info', 'audit', { logger: 'audit' });
    log.announce('token');
    expect(lines.join(' ')).toBe(`${written} audit token`);
  });

  test('leaves the number out for a server alone', () => {
    const { log, lines } = makeLog();
    log.info('serving');
    expect(lines[0]).toContain(' [myid:] - ');
  });

  test('keeps an event on one line, so that nobody can forge another', () => {
    const { log, lines } = makeLog(1);
    log.info('one\r\n2026-11-23 forged\ntwo');
    expect(lines[0]).toBe('2026-11-23 03:01:02,007 [myid:1] - INFO  - one\\n2026-11-23 forged\\ntwo\n');
  });

  test('says how many lines are missing, as soon as lines can be written again', () => {
    const lines: string[] = [];
    let isFull = false;
    const log = new TextRunLog({ output: (line) => !isFull && lines.push(line) > 0 });
    log.info('one');
    isFull = true;
    log.info('two');
    log.info('three');
    isFull = false;
    log.info('four');
    log.info('five');
    expect(lines.map((line) => line.replace(/^.* - (?=\w+ *-)/, '').trimEnd())).toEqual([
      'INFO  - one',
      'WARN  - 2 lines could not be written here',
      'INFO  - four',
      'INFO  - five',
    ]);
  });
});

describe("a program's run log", () => {
  test('may fail at any line: Node prints one warning', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const seen: string[] = [];
    const log = withoutFailures({
      info: (line) => void seen.push(line),
      warn: () => {
        throw new Error('ENOSPC');
      },
      error: async () => {
        throw new Error('ENOSPC');
      },
    });
    log.warn('one');
    log.error('two');
    log.info('three');
    await new Promise((resolve) => setImmediate(resolve));
    expect(seen).toEqual(['three']);
    expect(warn.mock.calls).toEqual([
      ['the run log of a ZooKeeper server fails, and the server goes on: Error: ENOSPC'],
    ]);
    warn.mockRestore();
  });
});
