// @module-tag long
/** `closeOnSignals` beside the real signal-exit, which many packages load. It ends the process only if nobody else listens. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';

const library = new URL('../../../dist/index.js', import.meta.url);
const pathOf = (name: string): string => JSON.stringify(createRequire(import.meta.url).resolve(name));
const HOOKS = {
  3: `require(${pathOf('signal-exit3')})(() => say('hook 3'));`,
  4: `require(${pathOf('signal-exit4')}).onExit(() => say('hook 4'));`,
};

/** Sends the signals, each after a line of the program. `lines` are the later ones. */
async function stop(code: string, ...signals: NodeJS.Signals[]) {
  await using server = await TestingServer.start({ maxSessionTimeoutMs: 60_000 });
  const program = `
    import { writeSync } from 'node:fs';
    import { createRequire } from 'node:module';
    import { closeOnSignals, connect } from '${library}';
    const require = createRequire('/');
    const say = (line) => void writeSync(1, line + '\\n');
    const client = await connect('${server.connectString}', { sessionTimeoutMs: 60000 });
    client.on('lifecycle', () => say('closed'));
    const slow = () => new Promise((resolve) => setTimeout(resolve, 100));
    setInterval(() => undefined, 1000);
    ${code}
    say('ready');`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let output = '';
  child.stdout.on('data', (bytes) => (output += String(bytes)));
  for (const signal of signals) {
    await once(child.stdout, 'data');
    child.kill(signal);
  }
  const [exitCode, signal] = await closed;
  // The order of the two versions' hooks is their own affair.
  const lines = output.replace('hook 4\nhook 3', 'hook 3\nhook 4').trim().split('\n').slice(1);
  return { end: exitCode ?? signal, lines, sessions: server.sessions.length };
}

describe.each([['3'], ['4'], ['3 and 4'], ['4 and 3']])('signal-exit %s', (title) => {
  const versions = title.split(' and ');
  const hooks = versions.map((version) => `hook ${version}`).sort();

  describe.each(['before', 'after'])('loaded %s the call', (order) => {
    const theirs = versions.map((version) => HOOKS[version]).join('');
    const ours = 'closeOnSignals(client, slow);';
    const both = order === 'before' ? theirs + ours : ours + theirs;

    it.each(['SIGTERM', 'SIGUSR2'] as const)(
      'runs its hooks once, after the close, and %s ends the process',
      async (signal) => {
        expect(await stop(both, signal)).toEqual({ end: signal, lines: ['closed', ...hooks], sessions: 0 });
      },
    );

    it('leaves the end to a program that listens as well', async () => {
      const own = `process.on('SIGTERM', () => {
        say('heard');
        client.on('lifecycle', () => setTimeout(() => process.exit(7), 200));
      });`;
      expect(await stop(both + own, 'SIGTERM')).toEqual({ end: 7, lines: ['heard', 'closed', ...hooks], sessions: 0 });
    });

    it('leaves SIGUSR2 to a program that listens to it, and still stops at SIGTERM', async () => {
      const own = "process.on('SIGUSR2', () => setTimeout(() => say(client.lifecycle), 300));";
      const lines = ['STARTED', 'closed', ...hooks];
      expect(await stop(both + own, 'SIGUSR2', 'SIGTERM')).toEqual({ end: 'SIGTERM', lines, sessions: 0 });
    });

    it.each([
      ['process.exit', 'process.exit(3)', 3],
      ['an uncaught error', "JSON.parse('{')", 1],
    ])('runs its hooks before the goodbye after %s', async (_, ending, end) => {
      const lines = [...hooks, 'closed'];
      expect(await stop(`${both} setImmediate(() => ${ending});`)).toEqual({ end, lines, sessions: 0 });
    });
  });
});
