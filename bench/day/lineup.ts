/** Which servers a run of the day has. */
import type { Make } from '../servers.ts';

export type Lineup = 'ours' | 'apache' | 'mixed';

const APACHE: Make = 'Apache ZooKeeper';

/** Of three members. In a mixed ensemble, the majority changes with each run. */
export function makesOf(lineup: Lineup, run: number): readonly [Make, Make, Make] {
  if (lineup === 'mixed') return run % 2 === 1 ? [APACHE, 'ours', APACHE] : ['ours', APACHE, 'ours'];
  return lineup === 'ours' ? ['ours', 'ours', 'ours'] : [APACHE, APACHE, APACHE];
}
