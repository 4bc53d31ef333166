/** Runs one load against a running local server. The first run needs `--prepare`, which creates the znodes. */
import { createMillion, prepare, runLoad, WORKLOADS } from './load.ts';
import { cpuSecondsOf } from './servers.ts';

const [name, ...numbers] = process.argv.slice(2).filter((word) => word !== '--prepare');
const [port, connections = 50, window = 20, seconds = 2, ...pids] = numbers.map(Number);
const operation = WORKLOADS.find((each) => each === name);
if (operation === undefined || !port) {
  console.error(`usage: one-load.js ${WORKLOADS.join('|')} PORT [CONNECTIONS WINDOW SECONDS PID...] [--prepare]`);
  process.exit(2);
}
if (process.argv.includes('--prepare')) await (operation === 'million' ? createMillion(port) : prepare(port));
const cpu = pids.length > 0 ? { cpuSeconds: () => cpuSecondsOf(pids) } : {};
console.log(await runLoad({ port, operation, connections, window, seconds, warmUpSeconds: 0.5, ...cpu }));
