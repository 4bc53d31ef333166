import { expect, it, vi } from 'vitest';
import { readClientConfiguration } from 'zookeeper-shell-ts/tools';
import { main } from '../../../console/src/command/main.ts';
import { startConsole } from '../../../console/src/command/start-console.ts';

vi.mock('../../../console/src/command/start-console.ts', () => ({ startConsole: vi.fn() }));
vi.spyOn(console, 'error').mockImplementation(() => undefined);

it.each([
  ['port 2180, and then a free one', [], [2180, undefined]],
  ['only the given port', ['--port=9000'], [9000]],
])('zkconsole tries %s', async (_, words, ports) => {
  const start = vi.mocked(startConsole).mockReset().mockRejectedValue({ code: 'EADDRINUSE', syscall: 'listen' });
  expect(await main(words, readClientConfiguration)).toBe(1);
  expect(start.mock.calls.map(([{ port }]) => port)).toEqual(ports);
});
