import type { Trouble } from '../api.ts';
import { capitalized, counted } from '../wording.ts';
import { GRACE_MS } from './trouble.ts';

export interface ShardsFacts {
  readonly instances: number;
  readonly unowned: number;
}

/** No znode says since when a key has had no owner, so only a second look tells a fault from a hand-over. */
export function troublesOfShards({ instances, unowned }: ShardsFacts): Trouble[] {
  const passing = { level: 'hint', graceMs: GRACE_MS } as const;
  if (instances === 0)
    return [{ code: 'no-instances', text: 'No instance is up, so no key gets an owner.', ...passing }];
  const text = `${capitalized(counted(unowned, 'key has', 'keys have'))} no owner.`;
  return unowned > 0 ? [{ code: 'unowned-keys', text, ...passing }] : [];
}
