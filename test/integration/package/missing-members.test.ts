// @module-tag long
/** The warnings about members of other libraries, in a process of its own: each comes only once. */
import { expect, it } from 'vitest';
import { root, run } from '../../support/process/user.fixture.ts';

const runProgram = (body: string) =>
  run(
    process.execPath,
    [
      '--input-type=module',
      '--eval',
      `import { closeOnSignals, connect, InterProcessMutex, JobQueue, lockManager, schedule } from 'curator-ts';
       import { TestingServer } from 'curator-ts/testing';
       const server = await TestingServer.start();
       const client = await connect(server.connectString);
       const queue = new JobQueue(client, '/mail', { partitions: 1 });
       ${body}
       await queue.close();
       await client.close();
       await server.close();`,
    ],
    { cwd: root },
  );

it.each([
  ['ends the process', 'await queue.getJobCounts();'],
  ['is caught', 'try { await queue.getJobCounts(); } catch {}'],
])('a missing method is explained once if its error %s', async (_, body) => {
  const output = await runProgram(body).catch(String);
  expect(output.match(/ZooKeeperWarning: a JobQueue has no getJobCounts: call queue\.counts\(\)/g)).toHaveLength(1);
});

it('loggers, assertions and our own calls read no such member', async () => {
  const output = await runProgram(`
    const [{ default: pino }, { default: winston }] = await Promise.all([import('pino'), import('winston')]);
    const [{ deepStrictEqual }, { format }, { PassThrough }] = await Promise.all(['assert', 'util', 'stream'].map((name) => import(name)));
    const stream = new PassThrough().resume();
    const { combine, errors, json, timestamp } = winston.format;
    const transports = new winston.transports.Stream({ stream });
    const loggers = [pino(stream), winston.createLogger({ format: combine(errors(), timestamp(), json()), transports })];
    let count = 0;
    async function look(object) {
      for (const logger of loggers) for (const words of [[object], [{ object }], ['text', object]]) logger.info(...words);
      format('%o %j %s', object, object, object);
      deepStrictEqual({ ...(await object) }, { ...object });
      count++;
    }
    const [stop, locks] = [queue.work(look), lockManager(client, '/locks')];
    const [added, ticks] = [await queue.add(1), schedule(client, '/ticks', { everyMs: 1e9 }, () => {})];
    closeOnSignals(client, queue, stop, ticks);
    for (const object of [queue, stop, added, locks, ticks]) await look(object);
    await added.result();
    await locks.request('a', look);
    await new InterProcessMutex(client, '/a').using(look);
    await ticks();
    console.log(count);`);
  expect(output).toBe('8\n');
});
