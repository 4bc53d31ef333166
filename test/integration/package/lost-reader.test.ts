/** Whatever read a process's output has ended. No line of ours ends that process. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';

const urlOf = (name: string) => JSON.stringify(new URL(`../../../dist/${name}.js`, import.meta.url).href);

/** Each call of `print(count)` prints in a turn of its own. Node's `console` survives only the first. */
async function endOf(setUp: string, env = {}): Promise<[code: number | null, error: string]> {
  const program = `
    import { writeSync } from 'node:fs';
    import { setTimeout as sleep } from 'node:timers/promises';
    const curator = await import(${urlOf('index')});
    const { TestingServer } = await import(${urlOf('testing')});
    process.on('uncaughtExceptionMonitor', (error) => writeSync(3, error.code ?? error.stack));
    const server = await TestingServer.start();
    const connect = (options) => curator.connect(server.connectString, options);
    const internalsOf = (client) => client[Symbol.for('curator-ts.internals')];
    ${setUp}
    for (let count = 0; count < 4; count++) await print(count), await sleep(10);
    process.exit(0);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    env: { ...process.env, DEBUG: '', ...env },
  });
  child.stdout?.destroy();
  child.stderr?.destroy();
  const [[code], error] = await Promise.all([once(child, 'exit'), text(child.stdio[3] as NodeJS.ReadableStream)]);
  return [code, error];
}

const failing = (options: string) =>
  `const client = await connect(${options}); const print = (count) => internalsOf(client).reportError(new Error('planned ' + count));`;

it.each<[string, string, object?]>([
  ['the default logger', failing('')],
  ['DEBUG', failing(''), { DEBUG: 'zookeeper:*' }],
  ['console as the logger', failing('{ logger: console }')],
  ['a logger that throws', failing('{ logger: { ...console, error: (line) => JSON.parse(line) } }')],
  ["console as a server's run log", 'const print = () => TestingServer.start({ runLog: console });'],
  [
    'the warning of a run log that throws',
    'const print = () => TestingServer.start({ runLog: { info: JSON.parse } });',
  ],
  [
    'a shutdown',
    `const fail = () => sleep(10).then(JSON.parse);
     curator.closeOnSignals(() => fail(), () => fail(), () => fail());
     const print = (count) => count === 0 && (process.emit('SIGTERM', 'SIGTERM'), sleep(100));`,
  ],
])('the process survives the lines of %s', async (name, setUp, env) => {
  const [code, error] = await endOf(setUp, env);
  expect(error).toBe('');
  if (name !== 'a shutdown') expect(code).toBe(0);
});

it("the program's own write still ends it, as `node app | head` needs", async () => {
  const setUp = `const client = await connect({ logger: console });
    const print = (count) => count < 3 ? internalsOf(client).reportError(new Error('planned')) : process.stderr.write('own');`;
  expect(await endOf(setUp)).toEqual([1, 'EPIPE']);
});
