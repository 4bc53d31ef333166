import { joinPath, nameOf, parentOf, type Stat } from 'zookeeper-client-ts';
import type { Member, Recipe } from '../api.ts';
import { textOf } from '../znode/content.ts';
import { maskSecrets } from '../znode/secrets.ts';
import { indexOfChild, type LookUp, ownerOf, type Summary } from '../znode/summary.ts';
import type { ChildNames } from './child-names.ts';

/** A znode that may be a recipe's path. */
export interface Site {
  readonly path: string;
  readonly znode: Summary;
  readonly stat: Stat;
  readonly names: ChildNames;
  readonly lookUp: LookUp;
  /** How many active members to read, and how many waiting ones. */
  readonly membersMax: number;
  /** What the path was at the last look. An emptied queue or lock shows no other sign. */
  readonly before: Recipe | undefined;
}

export const NOBODY = { active: 0, waiting: 0, members: [] };

export const hasChild = ({ znode }: Site, name: string): boolean => indexOfChild(znode.children, name) >= 0;

/** Whether the parent of `path` has this child. Asking the parent saves a watch for each absent znode. */
export const isBeside = (path: string, name: string, lookUp: LookUp): boolean =>
  path !== '/' && indexOfChild(lookUp(parentOf(path))?.children ?? [], name) >= 0;

/** Whether `<path><suffix>` exists. */
export const hasSibling = ({ path, lookUp }: Site, suffix: string): boolean =>
  isBeside(path, nameOf(path) + suffix, lookUp);

/** For `<main><suffix>`, the path `<main>`, if it exists. */
export function siblingWithout(path: string, suffix: RegExp, lookUp: LookUp): string | undefined {
  if (!suffix.test(path)) return undefined;
  const main = nameOf(path).replace(suffix, '');
  return isBeside(path, main, lookUp) ? joinPath(parentOf(path), main) : undefined;
}

/** `cversion` counts creations and deletions, so the totals include children that came and went between two reads. */
export const totalsOf = ({ cversion, numChildren }: Stat) => ({
  added: (cversion + numChildren) / 2,
  removed: (cversion - numChildren) / 2,
});

const LABEL_LENGTH_MAX = 120;

/** The end stays, because it tells pods and processes apart. */
export const shortLabel = (text: string): string =>
  text.length > LABEL_LENGTH_MAX ? `${text.slice(0, LABEL_LENGTH_MAX - 41)}…${text.slice(-40)}` : text;

export function membersOf(
  { lookUp, membersMax }: Site,
  folder: string,
  names: readonly string[],
  role: 'active' | 'waiting',
): Member[] {
  return names.slice(0, membersMax).map((name) => {
    const path = joinPath(folder, name);
    const znode = lookUp(path);
    const session = ownerOf(znode?.stat);
    const fallback = session !== undefined ? `session ${session}` : znode?.stat || znode?.problem ? name : '';
    return {
      path,
      label: toLabel(textOf(znode?.data)) || fallback,
      isActive: role === 'active',
      session,
      joinedAt: znode?.stat?.ctime,
    };
  });
}

/** What a process calls itself, short and without secrets. */
export function toLabel(text = ''): string {
  // A lock's default data, `host:pid`, is no setting, even on a host called `token-service`.
  return shortLabel(/^[\w.-]+:\d+$/.test(text) ? text : maskSecrets(text));
}
