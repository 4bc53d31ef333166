/**
 * A search for recipes with a fixed budget, and without watches. It covers a small tree. In a large one it enters the
 * smallest folders first, so that a wide folder does not hide the recipes beside it.
 */
import { joinPath, type ZooKeeper } from 'zookeeper-client-ts';
import { type LookUp, readSummary, type Summary, withSummaries } from '../znode/summary.ts';
import { inBatches } from '../znode/walk.ts';
import { foldersIn, isSystemPath, recognizeOrWhole } from './recognize.ts';

const ZNODES_MAX = 2000;
/** Items and contenders are listed, but not examined. So they have a budget of their own. */
const NAMES_MAX = { folder: 10_000, all: 50_000 };
/** Folders with up to this many children more than the smallest are entered with it, which saves round trips. */
const SIMILAR_SIZE = 50;
const UNREADABLE_MAX = 5;

export interface Findings {
  /** Recipes, and emptied folders: an idle lock or queue is one. Also some unreadable znodes, for the page to name. */
  readonly paths: string[];
  readonly entered: Set<string>;
  /** Folders beyond the budget. */
  readonly left: string[];
  readonly cost: { znodes: number; names: number };
}

/** @param skipped folders that are known already, with all below them */
export async function quickSearch(zk: ZooKeeper, skipped: readonly string[], signal: AbortSignal): Promise<Findings> {
  const findings: Findings = { paths: [], entered: new Set(), left: [], cost: { znodes: 0, names: 0 } };
  const { cost } = findings;
  const known = new Map<string, Summary>();
  const read = async (path: string): Promise<Summary> => {
    signal.throwIfAborted();
    const mayList = (count: number): boolean => {
      const fits = count <= NAMES_MAX.folder && cost.names + count <= NAMES_MAX.all;
      if (fits) cost.names += count;
      return fits;
    };
    return readSummary(zk, path, { mayList });
  };
  const folders: { path: string; names: string[] }[] = [];
  let unreadable = 0;
  const examine = async (path: string): Promise<void> => {
    if (isSystemPath(path) || skipped.includes(path)) return;
    const znode = known.get(path) ?? (await read(path));
    const { stat, children, problem } = znode;
    known.set(path, znode);
    if (problem !== undefined && ++unreadable <= UNREADABLE_MAX) findings.paths.push(path);
    if (stat === undefined || problem !== undefined) return;
    if (children.length < stat.numChildren) return void findings.left.push(path);
    const look = (lookUp: LookUp) => {
      const recipe = recognizeOrWhole(path, lookUp);
      return { recipe, ...foldersIn(path, recipe, lookUp) };
    };
    const { recipe, count, first } = await withSummaries(zk, look, known, read);
    if (recipe !== undefined || (stat.numChildren === 0 && stat.cversion > 0))
      findings.paths.push(recipe?.path ?? path);
    if (count > 0) folders.push({ path, names: first(count) });
    else findings.entered.add(path);
  };
  for (let round = ['/']; round.length > 0;) {
    await inBatches(round, examine);
    round = [];
    folders.sort((a, b) => b.names.length - a.names.length);
    const sizeMax = (folders.at(-1)?.names.length ?? 0) + SIMILAR_SIZE;
    for (let next = folders.at(-1); next !== undefined; next = folders.at(-1)) {
      const { path, names } = next;
      if (names.length > sizeMax || cost.znodes + names.length > ZNODES_MAX) break;
      folders.pop();
      findings.entered.add(path);
      cost.znodes += names.length;
      for (const name of names) round.push(joinPath(path, name));
    }
  }
  for (const { path } of folders) findings.left.push(path);
  return findings;
}
