/** Two clients, of which the first is drained. */
import { connected } from '../../support/recipes/clients.fixture.ts';

export const forever = () => new Promise<never>(() => undefined);
export const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve));

/** Catches the rejection of a lock's call whose callback has returned after the signal of a drain. */
export function ifInterrupted(error: { readonly reason?: string }): void {
  if (error.reason !== 'INTERRUPTED') throw error;
}

export async function stage(options = {}) {
  const warnings: string[] = [];
  const run = await connected({
    ...options,
    logger: {
      debug() {},
      info: (line) => line.includes('shutdown') && warnings.push(`info: ${line}`),
      warn: (line) => warnings.push(line),
      error() {},
    },
  });
  const errors: unknown[] = [];
  run.client.on('error', (error) => errors.push(error));
  const sleep = (ms: number) => new Promise<void>((resolve) => run.client.clock.after(ms, resolve));
  let zero = 0;
  /** In ms since the drain began, rounded so that round trips don't show. */
  const now = () => Math.round((run.world.nowMs - zero) / 250) * 250;
  const time = async (code: () => unknown) => {
    zero = run.world.nowMs;
    await run.perform(code);
    return now();
  };
  const drain = (options = {}) => time(() => run.client.drain(options));
  return { run, errors, warnings, sleep, now, time, drain };
}
