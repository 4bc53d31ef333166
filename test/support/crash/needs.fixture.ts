/** What the tests of `crashFolder` need. Each function prints its reason to skip a suite. */
import { spawnSync } from 'node:child_process';
import { isSkipped } from '../process/needed-programs.fixture.ts';

export const lacksLinux = (): boolean =>
  isSkipped('crashFolder', [], process.platform === 'linux' ? undefined : 'it needs Linux');

export function lacksRoot(): boolean {
  const canMount = process.geteuid?.() === 0 && spawnSync('unshare', ['--mount', 'true']).status === 0;
  return isSkipped('crashFolder with mounts and other users', [], canMount ? undefined : 'it needs root on Linux');
}
