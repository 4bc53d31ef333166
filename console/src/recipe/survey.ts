import { joinPath } from 'zookeeper-client-ts';
import type { Recipe } from '../api.ts';
import type { LookUp } from '../znode/summary.ts';
import { foldersIn, isBelow, isSealed, isSystemPath, recipePathOf, recognize } from './recognize.ts';

/** Each examined znode costs two watches. */
export const ZNODES_MAX = 10_000;
const CHILDREN_MAX = 2000;

export interface Places {
  /** These and their children are examined. */
  readonly open: readonly string[];
  /** These and their descendants are examined. */
  readonly roots: readonly string[];
  /** Single paths, from searches. */
  readonly found: Iterable<string>;
}

export interface Survey {
  readonly recipes: Map<string, Recipe>;
  /** Paths whose recipes may change when more znodes have been read. */
  readonly incomplete: Set<string>;
  readonly unopened: string[];
  readonly omissions: string[];
}

/** Finds the recipes in these places, breadth first, as far as their znodes have been read. */
export function survey(
  { open, roots, found }: Places,
  lookUp: LookUp,
  { before, membersMax }: { before: ReadonlyMap<string, Recipe>; membersMax: number },
): Survey {
  const result: Survey = { recipes: new Map(), incomplete: new Set(), unopened: [], omissions: [] };
  const opened = new Set([...roots, ...open]);
  const isOpened = (path: string): boolean =>
    opened.has(path) || roots.some((root) => root === '/' || path.startsWith(`${root}/`));
  const paths = new Set([...opened, ...found]);
  // A folder inside one of these may be open in the tree.
  const sealed = [...before.values()].filter(isSealed);
  let examined = 0;
  for (const path of paths) {
    if (++examined > ZNODES_MAX) {
      result.omissions.unshift(
        `Only ${ZNODES_MAX.toLocaleString('en')} znodes are examined. A search finds the other recipes.`,
      );
      break;
    }
    const znode = isSystemPath(path) || isBelow(path, sealed) ? undefined : lookUp(path);
    if (znode === undefined) continue;
    if (znode.problem !== undefined) result.omissions.push(`${path}: ${znode.problem}`);
    else if (znode.stat === undefined && roots.includes(path)) result.omissions.push(`${path} does not exist yet.`);
    const lookUpPart: LookUp = (part) => lookUp(part) ?? void result.incomplete.add(path);
    const recipe = recognize(path, lookUpPart, { membersMax, before: before.get(path) });
    if (recipe !== undefined) result.recipes.set(path, recipe);
    else paths.add(recipePathOf(path, lookUp));
    if (recipe !== undefined && isSealed(recipe) && !before.has(path)) sealed.push(recipe);
    if (znode.children.length === 0) continue;
    const { count, first } = foldersIn(path, recipe, lookUp);
    if (!isOpened(path)) {
      if (count > 0 && recipe === undefined) result.unopened.push(path);
      continue;
    }
    if (count > CHILDREN_MAX) {
      result.omissions.push(
        `${path}: only ${CHILDREN_MAX.toLocaleString('en')} of its children are examined. A search covers all.`,
      );
    }
    if (paths.size > ZNODES_MAX) continue;
    for (const name of first(CHILDREN_MAX)) paths.add(joinPath(path, name));
  }
  return result;
}
