import { joinPath, nameOf } from 'zookeeper-client-ts';
import { groupNames } from '../site/child-names.ts';
import type { Found, Kind } from '../site/kind.ts';
import { waitersOf } from '../site/line.ts';
import { hasChild, membersOf, NOBODY, type Site } from '../site/site.ts';
import { ownerOf } from '../znode/summary.ts';

export const barrier: Kind = {
  name: 'barrier',
  recognize: (site) => doubleBarrier(site) ?? simpleBarrier(site),
  headlineOf: ({ value }) => `The barrier is ${value}`,
  stateOf: (recipe) =>
    recipe.variant === DOUBLE_BARRIER
      ? `${waitersOf(recipe)} at this barrier`
      : 'this barrier opens when its znode is deleted',
  lossOf: (member) => member && `${member.label} loses its place.`,
};

const DOUBLE_BARRIER = 'Double barrier';

function doubleBarrier(site: Site): Found | undefined {
  const {
    path,
    znode,
    lookUp,
    before,
    names: { ids },
  } = site;
  const isOpen = hasChild(site, 'ready');
  if (ids[0] === undefined || ids.length + Number(isOpen) < znode.children.length) return undefined;
  if (before?.variant !== DOUBLE_BARRIER && ownerOf(lookUp(joinPath(path, ids[0]))?.stat) === undefined)
    return undefined;
  return {
    variant: DOUBLE_BARRIER,
    // Until it opens, it looks like a group whose members have UUIDs.
    isGuess: !isOpen,
    value: isOpen ? 'open' : 'closed',
    active: isOpen ? ids.length : 0,
    waiting: isOpen ? 0 : ids.length,
    members: membersOf(site, path, ids, isOpen ? 'active' : 'waiting'),
  };
}

/** A simple barrier is any znode, so only the name of the znode or its parent reveals one. */
function simpleBarrier({ path, stat }: Site): Found | undefined {
  if (stat.cversion !== 0 || !/barrier(?!s$)[^/]*$|barriers?\/[^/]+$/i.test(path) || nameOf(path) === 'ready')
    return undefined;
  if (groupNames([nameOf(path)]).others.length === 0) return undefined;
  return { ...NOBODY, variant: 'Barrier', isGuess: true, value: 'closed', changedAt: stat.ctime };
}
