/** Recognizes recipes by their znodes. These are functions of the summaries, and send no requests. */
import { nameOf, parentOf } from 'zookeeper-client-ts';
import type { Recipe } from '../api.ts';
import { KINDS, kindOf } from '../kind/table.ts';
import { groupNames } from '../site/child-names.ts';
import type { Found, Kind } from '../site/kind.ts';
import { isBeside, NOBODY, type Site, totalsOf } from '../site/site.ts';
import { type LookUp, MISSING, ownerOf } from '../znode/summary.ts';

export function recognize(
  path: string,
  lookUp: LookUp,
  { membersMax = 1, before }: { membersMax?: number; before?: Recipe | undefined } = {},
): Recipe | undefined {
  const znode = lookUp(path);
  if (znode === MISSING) return firstFound(path, (kind) => kind.recognizeAbsent?.(path, lookUp));
  if (znode?.stat === undefined || znode.problem !== undefined || ownerOf(znode.stat) !== undefined) return undefined;
  if (isSystemPath(path) || recipePathOf(path, lookUp) !== path) return undefined;
  const site: Site = { path, znode, stat: znode.stat, names: groupNames(znode.children), lookUp, membersMax, before };
  return firstFound(path, (kind) => kind.recognize(site)) ?? deserted(site);
}

function firstFound(path: string, find: (kind: Kind) => Found | undefined): Recipe | undefined {
  for (const kind of KINDS) {
    const found = find(kind);
    if (found !== undefined) return { path, kind: kind.name, ...found };
  }
  return undefined;
}

/** A recipe that everybody has left stays on the page while its path exists. */
function deserted({ before, stat }: Site): Recipe | undefined {
  if (before === undefined || before.changedAt !== undefined || kindOf(before).isNeverDeserted) return undefined;
  return { ...before, ...NOBODY, ...(before.totals && { totals: totalsOf(stat) }) };
}

export const isSystemPath = (path: string): boolean => `${path}/`.startsWith('/zookeeper/');

/** For a folder that is only a part of a recipe, such as a semaphore's `locks`, the recipe's path. Otherwise `path`. */
export function recipePathOf(path: string, lookUp: LookUp): string {
  if (path === '/') return path;
  for (const kind of KINDS) {
    const whole = kind.wholeOf?.(path, lookUp);
    if (whole !== undefined) return whole;
  }
  return path;
}

export const isSealed = (recipe: Recipe): boolean => kindOf(recipe).isSealed === true;

export const isBelow = (path: string, recipes: readonly Recipe[]): boolean =>
  recipes.some((recipe) => path !== recipe.path && (recipe.path === '/' || path.startsWith(`${recipe.path}/`)));

/** The recipe at `path`, or the one without a znode of its own to which `path` belongs. */
export function recognizeOrWhole(path: string, lookUp: LookUp): Recipe | undefined {
  const whole = recipePathOf(path, lookUp);
  const isAbsent = whole !== path && parentOf(whole) === parentOf(path) && !isBeside(path, nameOf(whole), lookUp);
  return recognize(isAbsent ? whole : path, lookUp, { membersMax: 0 });
}

/** The children of `path` that may be or hold other recipes. `recipe` is the one at `path`. */
export function foldersIn(
  path: string,
  recipe: Recipe | undefined,
  lookUp: LookUp,
): { count: number; first(countMax: number): string[] } {
  const kind = recipe && kindOf(recipe);
  const hasNone = kind?.isSealed || kind?.hasOnlyMembers || recipePathOf(path, lookUp) !== path;
  const names = groupNames(hasNone ? MISSING.children : lookUp(path)?.children);
  const [others, ids] = [names.others, recipe ? [] : names.ids];
  return {
    count: others.length + ids.length,
    first: (countMax) => [...others.slice(0, countMax), ...ids.slice(0, countMax)].slice(0, countMax),
  };
}
