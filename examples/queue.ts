/**
 * A queue with two producers and three workers. One worker is killed while it holds jobs. Its session ends and the
 * others get those jobs, so none is lost. Jobs that it finished but did not acknowledge run twice: delivery is "at
 * least once".
 *
 *     npx tsx node_modules/curator-ts/examples/queue.ts
 *
 * It uses the folder ./data, unless CONNECT names your servers.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { connect, DistributedQueue, json } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const JOBS_EACH = 100;
const connectString = process.env.CONNECT ?? embedded('./data');

interface Job {
  readonly id: string;
}

/** Servers free a killed worker's jobs only when its session times out, so this demonstration takes a short one. */
const OPTIONS = { sessionTimeoutMs: 4_000, connectionTimeoutMs: 4_000 };

async function produce(name: string): Promise<void> {
  await using client = await connect(connectString, OPTIONS);
  await using jobs = new DistributedQueue<Job>(client, '/example/jobs', {
    serializer: json<Job>(),
    maxItems: 50,
  });
  // Puts that are not awaited one by one are sent together. `flushPuts` waits for all of them.
  for (let count = 1; count <= JOBS_EACH; count++) {
    jobs.put({ id: `${name}-${count}` }).catch(() => undefined);
  }
  await jobs.flushPuts();
}

async function work(): Promise<void> {
  const stopping = new AbortController();
  process.once('SIGTERM', () => stopping.abort());
  await using client = await connect(connectString, OPTIONS);
  await using jobs = new DistributedQueue<Job>(client, '/example/jobs', { serializer: json<Job>() });
  try {
    for await (const message of jobs.consume({ signal: stopping.signal, prefetch: 8 })) {
      await new Promise((resolve) => setTimeout(resolve, 5));
      console.log(message.value.id);
      await message.ack();
    }
  } catch (error) {
    if (!stopping.signal.aborted) throw error;
  }
}

/** This program, in another role. Node's own arguments load tsx there too. */
function start(role: 'produce' | 'work', name: string) {
  const script = fileURLToPath(import.meta.url);
  return spawn(process.execPath, [...process.execArgv, script, role, name], { stdio: ['ignore', 'pipe', 'inherit'] });
}

async function play(): Promise<void> {
  const timesDone = new Map<string, number>();
  const workers = [1, 2, 3].map((number) => start('work', `worker ${number}`));
  const producers = ['delta', 'echo'].map((name) => start('produce', name));
  // The first worker to finish ten jobs. Another may start so late that it gets none.
  let alpha: ChildProcess | undefined;
  const done = new Promise<void>((resolve, reject) => {
    for (const process of [...workers, ...producers]) {
      // A killed process has no exit code.
      process.once('exit', (code) => code && reject(new Error(`a process ended with code ${code}`)));
    }
    for (const worker of workers) {
      let jobsDone = 0;
      createInterface({ input: worker.stdout }).on('line', (id) => {
        timesDone.set(id, (timesDone.get(id) ?? 0) + 1);
        if (alpha === undefined && ++jobsDone === 10) {
          alpha = worker;
          alpha.kill('SIGKILL');
        }
        if (timesDone.size === 2 * JOBS_EACH) resolve();
      });
    }
  });
  try {
    await done;
    const twice = [...timesDone.values()].filter((times) => times > 1).length;
    console.log(`alpha was killed with jobs in hand: ${alpha?.signalCode}`);
    console.log(`${2 * JOBS_EACH} jobs were put, ${timesDone.size} were done, ${twice} of them twice`);
  } finally {
    for (const process of [...workers, ...producers]) {
      if (process.exitCode !== null || process.signalCode !== null) continue;
      const exited = once(process, 'exit');
      process.kill('SIGTERM');
      await exited;
    }
  }
}

const [role, name = ''] = process.argv.slice(2);
if (role === 'produce') {
  await produce(name);
} else if (role === 'work') {
  await work();
} else {
  await play();
}
