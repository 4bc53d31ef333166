import { expect, it } from 'vitest';
import { type Logger, type LogLevel, log } from './logger.ts';

const CODES = 'x\u001b[2K\u009b\u202e\r\nforged';

it.each<LogLevel>(['debug', 'info', 'warn', 'error'])('a line of the level %s is escaped and cut', (level) => {
  const written: unknown[] = [];
  const note = (line: string) => void written.push(line);
  const plain: Logger = { debug: note, info: note, warn: note, error: note };
  const withFields: Logger = { ...plain, logWithFields: (_, line, { path }) => void written.push(line, path) };
  for (const logger of [plain, withFields]) log(logger, level, CODES.repeat(10_000), { path: CODES.repeat(10_000) });
  expect(written).toHaveLength(3);
  for (const text of written.map(String)) {
    expect(text).not.toMatch(level === 'error' ? /[^\P{Cc}\n]|\u202e/u : /[\p{Cc}\u202e]/u);
    expect(text.length).toBeLessThanOrEqual(8192);
  }
});
