/** A leader, as a process that ends on command. It runs the joined package of `npm run build`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { onTestFinished } from 'vitest';

export const library = new URL('../../../dist/index.js', import.meta.url);

export interface Leader {
  readonly connectString: string;
  /** Code for the options of `connect`. */
  readonly options?: string;
  /** Code that runs once it leads. It sees `api`, `client`, `leadership` and `say`, which prints at once. */
  readonly setUp?: string;
  /** Code that ends the process. An uncaught error by default. */
  readonly end?: string;
  readonly flags?: readonly string[];
}

/** Code that keeps the connection from taking another request: no buffer of the kernel holds that much. */
export const CLOG = `
  for (let count = 0; count < 16; count++) client.setData('/leader', Buffer.alloc(1_000_000)).catch(() => undefined);
  await new Promise(setImmediate);`;

export const THROW = "process.nextTick(() => { throw new Error('a bug'); });";

/** Resolves when it leads `/leader`. */
export async function startLeader({ connectString, options = '{}', setUp = '', end = THROW, flags = [] }: Leader) {
  const program = `
    import { writeSync } from 'node:fs';
    import * as api from '${library}';
    const say = (line) => writeSync(1, line + '\\n');
    const client = await api.connect('${connectString}', { sessionTimeoutMs: 60000, ...${options} });
    const leadership = await new api.LeaderLatch(client, '/leader').start().leadership();
    ${setUp}
    process.once('message', async () => { ${end} });
    process.send('leads');`;
  const child = spawn(process.execPath, [...flags, '--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const printed = { stdout: '', stderr: '' };
  child.stdout?.on('data', (bytes) => (printed.stdout += String(bytes)));
  child.stderr?.on('data', (bytes) => (printed.stderr += String(bytes)));
  const closed = once(child, 'close');
  await Promise.race([once(child, 'message'), closed]);
  if (child.exitCode !== null) throw new Error(`it has not led: ${printed.stderr}`);
  return {
    async end() {
      child.send('end');
      const [code] = await closed;
      return { code, ...printed };
    },
  };
}
