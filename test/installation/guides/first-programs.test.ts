/** The first programs of the main guides that are services, as printed. Each has the same bad day, in three processes. */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, it } from 'vitest';
import { blocksOf } from '../../support/manual/blocks.fixture.ts';
import { eventually } from '../../support/process/program.fixture.ts';
import {
  DistributedQueue,
  type GuideProgram,
  type Instance,
  JobQueue,
  play,
  programsOfGuide,
  type Reader,
  saveAndCheck,
  string,
} from './guides.fixture.ts';

interface Use {
  /** What the callback prints when it does the work of this name. */
  line(name: string): string;
  /** Causes that work, and waits until the servers know it as done. The other programs work by themselves. */
  cause?(reader: Reader, name: string): Promise<unknown>;
  /** Whether each process does it. */
  readonly isForAll?: true;
}

const USES: Record<string, Use> = {
  leader: { line: () => 'sending invoices' },
  jobs: {
    line: (name) => `sending to ${name}@`,
    async cause({ client }, name) {
      await using mails = new JobQueue(client, '/jobs/mail');
      await (await mails.add(`${name}@example.org`)).result({ timeoutMs: 60_000 });
    },
  },
  queues: {
    line: (name) => `shipping ${name}`,
    async cause({ client, hasChildren }, name) {
      await using orders = new DistributedQueue(client, '/queues/orders', { serializer: string });
      await orders.put(name);
      await hasChildren('/queues/orders', 0);
    },
  },
  watching: {
    line: (name) => `shop goes to ${name}`,
    cause: ({ client }, data) => client.create('/routes/shop', { data, parents: true, orSetData: true }),
    isForAll: true,
  },
};

/** A throw ends the plain program of watching.md. This one has the page's remedy in place of its subscription. */
function withRetry(program: GuideProgram): GuideProgram {
  const remedy = blocksOf('ts', program.rest).find((code) => code.includes('retry('));
  return {
    ...program,
    code: program.code.replace(/^import \{ watch \}.*\n/m, '').replace(/^watch\(.*/ms, () => remedy),
  };
}

const programs = await Promise.all(
  Object.keys(USES).map(async (guide) => {
    const [first] = await programsOfGuide(guide);
    return guide === 'watching' ? withRetry(first) : first;
  }),
);

beforeAll(() => saveAndCheck(programs));

async function connectedSessions({ server }: Reader): Promise<string[]> {
  const socket = connect(server.port, '127.0.0.1');
  socket.write('cons');
  return (await text(socket)).match(/sid=0x\w+/g) ?? [];
}

async function badDay(use: Use, reader: Reader): Promise<void> {
  const { server, start, throwOnce } = reader;
  const all = [start(), start(), start()];
  const alive = new Set(all);
  const hasSessions = () => eventually(() => expect(server.sessions).toHaveLength(alive.size + 1));
  const failures = () => all.flatMap(({ program }) => program.stderr.match(/Error: planned failure/g) ?? []);

  /** Resolves to a process that has done new work. */
  async function goesOn(name: string): Promise<Instance> {
    const from = new Map([...alive].map((each) => [each, each.program.stdout.length]));
    await use.cause?.(reader, name);
    return await eventually(() => {
      const workers = [...alive].filter((each) => each.program.stdout.includes(use.line(name), from.get(each)));
      expect(workers.length, `the processes that work ${name}`).toBeGreaterThanOrEqual(use.isForAll ? alive.size : 1);
      return workers[0];
    });
  }

  async function shutDown(instance: Instance): Promise<void> {
    const sessions = server.sessions.length;
    const signalledAt = performance.now();
    await instance.terminate();
    expect(performance.now() - signalledAt).toBeLessThan(2_000);
    expect(server.sessions).toHaveLength(sessions - 1);
    alive.delete(instance);
  }

  await hasSessions();
  await goesOn('at-first');

  await throwOnce();
  await goesOn('with-a-throw');
  await eventually(() => expect(failures()).toHaveLength(1));
  await goesOn('after-the-throw');

  await Promise.all([reader.client.waitForState('RECONNECTED'), server.restart()]);
  await eventually(async () => expect(await connectedSessions(reader)).toHaveLength(alive.size + 1));
  await goesOn('after-the-restart');

  await shutDown(await goesOn('before-sigterm'));
  const killed = await goesOn('after-sigterm');

  await killed.crash();
  alive.delete(killed);
  const last = await goesOn('after-the-kill');
  await hasSessions();
  await shutDown(last);
  expect(failures()).toHaveLength(1);
}

/** The planned failure with its stack, and the client's lines about the restart. */
const stderr = /^((.*planned failure.*|\s+at .*|zookeeper:\w+ .*(connect|SUSPENDED).*)\n)*$/;

for (const program of programs) {
  it.concurrent(`${program.name}.mts goes on after a throw, a restart of the server, SIGTERM and kill -9`, (test) =>
    play(program, (reader) => badDay(USES[program.name], reader), { test, stderr }));
}
