/** Which servers and clients a seed of the job profiles has. */
import { FORCED_OFFERS } from '../../../support/simulator/offers.fixture.ts';
import type { Life } from '../../../support/simulator/policies.fixture.ts';
import type { RecipeWorldOptions } from '../../recipe-faults/recipe-world.fixture.ts';

const OFFERS = ['on', 'off', 'changing', 'on', 'off', 'changing', 'on'] as const;

export function jobLife(life: Life): Omit<RecipeWorldOptions, 'actors'> {
  const { seed } = life;
  const drawn = OFFERS[seed % OFFERS.length] ?? 'on';
  const offers = FORCED_OFFERS === 'off' || drawn === 'off' ? (FORCED_OFFERS ?? 'off') : drawn;
  return { ...life, offers, servers: seed % 11 < 3 ? 3 : 1, hasOldClients: seed % 4 === 0 };
}
