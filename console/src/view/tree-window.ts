import { joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import { type Recipe, TREE_ROWS_MAX, type TreeRow, type TreeWindow } from '../api.ts';
import { indexOfChild, type LookUp, ownerOf } from '../znode/summary.ts';

/** Consecutive rows that are children of one znode. */
interface Run {
  readonly parent: string | undefined;
  readonly names: readonly string[];
  readonly start: number;
  readonly end: number;
  readonly depth: number;
}

/** Cuts the visible rows out of the tree. Its cost depends on the open folders, not on the number of their children. */
export function treeWindow(
  { open, rowsFrom, selected }: { open: readonly string[]; rowsFrom: number; selected: string | undefined },
  lookUp: LookUp,
  recipes: ReadonlyMap<string, Recipe>,
): TreeWindow {
  const runs = runsOf(open, lookUp);
  const total = runs.reduce((sum, { start, end }) => sum + end - start, 0);
  const from = Math.max(0, Math.min(rowsFrom, total - TREE_ROWS_MAX));
  const rows: TreeRow[] = [];
  let selectedIndex = selected === '/' ? 0 : undefined;
  let above = 0;
  for (const { parent, names, start, end, depth } of runs) {
    if (selected !== undefined && selected !== '/' && parentOf(selected) === parent) {
      const index = indexOfChild(names, nameOf(selected));
      if (index >= start && index < end) selectedIndex = above + index - start;
    }
    for (let index = start + Math.max(0, from - above); index < end && rows.length < TREE_ROWS_MAX; index++) {
      const path = parent === undefined ? '/' : joinPath(parent, names[index] ?? '');
      const { stat, problem } = lookUp(path) ?? {};
      rows.push({
        path,
        depth,
        position: index + 1,
        siblings: names.length,
        children: stat?.numChildren,
        isEphemeral: ownerOf(stat) !== undefined,
        problem,
        recipe: recipes.get(path)?.kind,
      });
    }
    above += end - start;
  }
  return { total, from, rows, selectedIndex };
}

function runsOf(open: readonly string[], lookUp: LookUp): Run[] {
  const folders = [...new Set(open)].filter((path) => path !== '/').sort();
  const runs: Run[] = [{ parent: undefined, names: [''], start: 0, end: 1, depth: 0 }];
  const descend = (parent: string, depth: number): void => {
    const names = lookUp(parent)?.children ?? [];
    let start = 0;
    for (const folder of folders) {
      const end = parentOf(folder) === parent ? indexOfChild(names, nameOf(folder)) + 1 : 0;
      if (end === 0) continue;
      runs.push({ parent, names, start, end, depth });
      descend(folder, depth + 1);
      start = end;
    }
    runs.push({ parent, names, start, end: names.length, depth });
  };
  descend('/', 1);
  return runs;
}
