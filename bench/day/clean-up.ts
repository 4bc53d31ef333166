import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Leaves no process and no folder behind, also after Ctrl-C. A frozen server does not react to the terminal's signal, so
 * this process must exit in order: then `killAtExit` kills it.
 */
export function cleanUpAtExit(): void {
  // All servers create their folders below this one.
  const folder = mkdtempSync(join(tmpdir(), 'bench-day-'));
  process.env.TMPDIR = folder;
  // A server that was just killed may still complete a write.
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  }
}
