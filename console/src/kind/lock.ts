import { joinPath } from 'zookeeper-client-ts';
import type { Member, Recipe, Trouble } from '../api.ts';
import { groupNames } from '../site/child-names.ts';
import type { Circumstances, Kind } from '../site/kind.ts';
import { isKazoo, isReader, isReadWrite, lineAt, lossInLine, stateOfLine } from '../site/line.ts';
import { LOCK_WAIT_MS_MAX, troublesOfLock } from '../trouble/lock.ts';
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
  troublesOf,
};

function troublesOf(recipe: Recipe, { now, steadySince, lookUp }: Circumstances): Trouble[] {
  const { active, waiting, members } = recipe;
  const awaitedSince = members.find(({ isActive }) => !isActive)?.joinedAt;
  // This spares the other locks a look at their last waiter.
  if (now - (awaitedSince ?? now) <= LOCK_WAIT_MS_MAX) return [];
  const heldSince = Math.min(steadySince, nobodyLeftSince(recipe, lookUp) ?? now);
  const holder = active > 1 ? counted(active, 'reader') : members[0]?.label || 'the holder';
  return troublesOfLock({ holder, waiting, awaitedSince, heldSince }, now);
}

/** ZooKeeper dates no take-over. But it counts those who have left, and tells if the last change was a newcomer. */
function nobodyLeftSince({ path, totals }: Recipe, lookUp: Circumstances['lookUp']): number | undefined {
  const folder = lookUp(path);
  if (totals?.removed === 0) return folder?.stat?.ctime;
  const name = groupNames(folder?.children).contenders.at(-1);
  const last = name === undefined ? undefined : lookUp(joinPath(path, name))?.stat;
  return last?.czxid === folder?.stat?.pzxid ? last?.ctime : undefined;
}
