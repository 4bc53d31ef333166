/** Measures the machine itself: its noise, and the cost of a round trip. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';

/** Multiplies the durations of loads and warm-ups. */
export const TIME_SCALE = Number(process.env.TIME_SCALE ?? 1);

function ticks(): { others: number; steal: number } {
  const machine = readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).map(Number);
  const [, user = 0, nice = 0, system = 0, , , irq = 0, softIrq = 0, steal = 0] = machine;
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const own = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 15);
  return { others: own.reduce((rest, each) => rest - Number(each), user + nice + system + irq + softIrq), steal };
}

/** Call the result after all child processes have exited: only then does their CPU time count as ours. */
export function watchNoise(): () => string {
  const before = ticks();
  const startedAt = performance.now();
  return () => {
    const seconds = (performance.now() - startedAt) / 1000;
    const cores = (key: keyof typeof before) => Math.max(0, (ticks()[key] - before[key]) / 100 / seconds).toFixed(2);
    return `Noise over ${seconds.toFixed(0)} s: other processes ${cores('others')} cores, steal ${cores('steal')} cores.`;
  };
}

/** Round trips per second to a bare Node process, after a warm-up of the same length. */
export async function echoRate(sync: boolean, seconds: number): Promise<number> {
  const child = fork(new URL('./echo-process.js', import.meta.url), sync ? ['sync'] : []);
  const [port] = await once(child, 'message');
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  const start = performance.now() + seconds * 1000;
  const end = start + seconds * 1000;
  let count = 0;
  socket.on('data', (bytes) => {
    if (performance.now() > start) count++;
    if (performance.now() < end) socket.write(bytes);
    else socket.end();
  });
  socket.write(Buffer.alloc(100));
  await once(child, 'exit');
  return count / seconds;
}
