import { spawnSync } from 'node:child_process';

/**
 * Whether a suite must be skipped. It prints the reason.
 * @throws Error with that reason in the full run, which sets INTEROP_REQUIRED
 */
export function isSkipped(suite: string, programs: readonly string[], otherReason?: string): boolean {
  const missing = programs.find((program) => spawnSync(program, ['--help']).error !== undefined);
  const reason = missing === undefined ? otherReason : `${missing} is not on the PATH`;
  if (reason === undefined) return false;
  if (process.env.INTEROP_REQUIRED !== undefined) throw new Error(reason);
  console.warn(`skipped, ${suite}: ${reason}`);
  return true;
}
