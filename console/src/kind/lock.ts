import type { Member, Recipe } from '../api.ts';
import type { Kind } from '../site/kind.ts';
import { isKazoo, isReader, isReadWrite, lineAt, lossInLine, stateOfLine } from '../site/line.ts';
import { capitalized, counted } from '../wording.ts';

/** Readers share a lock, so the first of them has not taken it over when the reader before it leaves. */
const holderOf = ({ members: [first] }: Recipe): Member | undefined => (first?.note === 'read' ? undefined : first);

export const lock: Kind = {
  name: 'lock',
  recognize(site) {
    if (site.names.contenders.length === 0) return undefined;
    const line = lineAt(site);
    if (!isReadWrite(site)) return { ...line, variant: isKazoo(site) ? 'kazoo Lock' : 'Mutex' };
    return {
      ...line,
      variant: isKazoo(site) ? 'kazoo read-write lock' : 'Read-write lock',
      members: line.members.map((member) => ({ ...member, note: isReader(member.path) ? 'read' : 'write' })),
    };
  },
  holderOf,
  headlineOf(recipe) {
    if (recipe.active === 0) return 'The lock is free';
    const holder = holderOf(recipe)?.label;
    return `${holder ? `${holder} holds` : capitalized(counted(recipe.active, 'reader holds', 'readers hold'))} the lock`;
  },
  stateOf: stateOfLine,
  lossOf: lossInLine,
};
