/** A program that writes without a pause while its server ends, and notices each write that was repeated. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { eventually } from '../process/program.fixture.ts';

/** Its argument is a connect string. It never hosts, so the program under test does. */
export const BUSY_WRITER = `
import { existsSync } from 'node:fs';
import { connect, RetryForever } from 'curator-ts';

const patient = { retryPolicy: new RetryForever(10), sessionTimeoutMs: 600_000, timeoutMs: 600_000 };
const client = await connect(process.argv[2], patient);
const errors = [];
let isOver = false;
const looking = setInterval(() => (isOver = existsSync('stop')), 20);
async function repeat(write) {
  let count = 0;
  while (!isOver) await write(count++).catch((error) => errors.push(error.message));
  return count;
}
for (const path of ['/counter', '/items']) await client.create(path);
const [sets, items] = await Promise.all([
  repeat((count) => client.setData('/counter', 'x').then(() => count % 25 === 0 && console.log('wrote'))),
  repeat(() => client.create('/items/item-', { mode: 'PERSISTENT_SEQUENTIAL' })),
  ...['/a', '/b', '/c'].map((path) => repeat((count) => (count % 2 === 0 ? client.create(path) : client.delete(path)))),
]);
clearInterval(looking);
const [counter, parent] = await Promise.all([client.getData('/counter'), client.getData('/items')]);
await client.close();
console.log('verdict ' + JSON.stringify({ errors, doubled: counter.stat.version - sets + parent.stat.numChildren - items }));
`;

/** A program that hosts `./data` until {@link BusyWriter.askForEnd}. That needs no signal, so it works on Windows. */
export const hostThat = (ends: string, begins = ''): string => `
import { existsSync, rmSync } from 'node:fs';
import { closeOnSignals, connect } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const client = await connect(embedded('./data'));
${begins};
console.log('connected');
while (!existsSync('end')) await new Promise((resolve) => setTimeout(resolve, 5));
rmSync('end');
${ends};
`;

/** Follows a running {@link BUSY_WRITER}. */
export class BusyWriter {
  readonly #cwd: string;
  readonly #output: () => string | Promise<string>;

  constructor(cwd: string, output: () => string | Promise<string>) {
    this.#cwd = cwd;
    this.#output = output;
  }

  /** Call it when a new server runs. Resolves when the writer has made more writes than it can have had under way. */
  async untilBusy(): Promise<void> {
    const count = async () => (await this.#output()).split('wrote').length;
    const before = await count();
    await eventually(async () => expect(await count()).toBeGreaterThan(before + 1));
  }

  askForEnd(): void {
    writeFileSync(join(this.#cwd, 'end'), '');
  }

  /** Needs a running server. */
  async expectNoRepeat(): Promise<void> {
    writeFileSync(join(this.#cwd, 'stop'), '');
    await eventually(async () => expect(await this.#output()).toMatch(/verdict .*\n/));
    expect(JSON.parse(/verdict (.*)/.exec(await this.#output())?.[1] ?? '')).toEqual({ errors: [], doubled: 0 });
  }
}
