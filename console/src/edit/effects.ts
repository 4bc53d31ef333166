import { parentOf, type ZooKeeper } from 'zookeeper-client-ts';
import type { Recipe } from '../api.ts';
import { recipePathOf, recognize } from '../recipe/recognize.ts';
import { counted } from '../wording.ts';
import { type Summary, withSummaries } from '../znode/summary.ts';

const RECIPES_MAX = 8;

/** Sentences about the recipes that an edit touches: those at `paths`, and the one that contains `path`. */
export async function effectsOnRecipes(
  zk: ZooKeeper,
  { path, paths = [path], deletes = false }: { path: string; paths?: readonly string[]; deletes?: boolean },
  known?: Map<string, Summary>,
): Promise<string[]> {
  const touched = path === '/' ? paths : [parentOf(path), ...paths];
  const recipes = await withSummaries(
    zk,
    (lookUp) =>
      [...new Set(touched.map((each) => recipePathOf(each, lookUp)))].flatMap(
        (each) => recognize(each, lookUp, { membersMax: 100 }) ?? [],
      ),
    known,
  );
  const sentences = recipes
    .slice(0, RECIPES_MAX)
    .flatMap((recipe) => [`${recipe.path}: ${stateOf(recipe)}.`, ...(deletes ? lossIn(recipe, path) : [])]);
  if (recipes.length > RECIPES_MAX)
    sentences.push(`It touches ${counted(recipes.length - RECIPES_MAX, 'more recipe')}.`);
  return sentences;
}

function stateOf({ kind, active, waiting, members, value, changedAt }: Recipe): string {
  const wait = counted(waiting, 'process waits', 'processes wait');
  const hold = active === 1 ? `${members[0]?.label} holds` : `${counted(active, 'process', 'processes')} hold`;
  switch (kind) {
    case 'election':
      return `${members[0]?.label} leads this election, and ${wait} to lead`;
    case 'lock':
    case 'semaphore':
      return `${wait} for this ${kind}, and ${hold} it`;
    case 'queue':
      return `this queue has ${counted(waiting, 'item')}`;
    case 'barrier':
      return changedAt === undefined ? `${wait} at this barrier` : 'this barrier opens when its znode is deleted';
    case 'counter':
      return `this counter stands at ${value}`;
    case 'service':
      return `this service has ${counted(active, 'instance')}`;
  }
}

function lossIn({ kind, members }: Recipe, deleted: string): string[] {
  const member = members.find(({ path }) => `${path}/`.startsWith(`${deleted}/`));
  if (member === undefined) return [];
  if (kind === 'queue') return ['Deleted items are never delivered.'];
  if (kind === 'service') return [`Clients no longer find ${member.label}.`];
  if (!member.isActive || kind === 'barrier') return [`${member.label} loses its place.`];
  return [`${member.label} may not notice, and go on working while another process takes over.`];
}
