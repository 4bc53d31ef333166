import type { Kind } from '../site/kind.ts';
import { isKazoo, isReadWrite, lineAt, lossInLine, waitersOf } from '../site/line.ts';

/** `LeaderSelector` and kazoo's `Election` write the same znodes as a mutex. Only the path can tell them apart. */
const ELECTION_PATH = /leader|election|selector|master|primary/i;

export const election: Kind = {
  name: 'election',
  recognize(site) {
    const [first] = site.names.contenders;
    if (first === undefined || isReadWrite(site)) return undefined;
    if (first.includes('latch-')) return { ...lineAt(site), variant: 'LeaderLatch' };
    if (!ELECTION_PATH.test(site.path)) return undefined;
    return { ...lineAt(site), variant: isKazoo(site) ? 'kazoo Election' : 'LeaderSelector', isGuess: true };
  },
  holderOf: ({ members }) => members[0],
  headlineOf: ({ members }) => `${members[0]?.label ?? 'Nobody'} leads`,
  stateOf: (recipe) => `${recipe.members[0]?.label} leads this election, and ${waitersOf(recipe)} to lead`,
  lossOf: lossInLine,
};
