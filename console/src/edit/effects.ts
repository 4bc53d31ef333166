import { parentOf, type ZooKeeper } from 'zookeeper-client-ts';
import type { Recipe } from '../api.ts';
import { kindOf } from '../kind/table.ts';
import { isBelow, isSealed, recipePathOf, recognize } from '../recipe/recognize.ts';
import { counted } from '../wording.ts';
import { type LookUp, type Summary, withSummaries } from '../znode/summary.ts';

const RECIPES_MAX = 8;

/** Sentences about the recipes that an edit touches: those at `paths`, and the one that contains `path`. */
export async function effectsOnRecipes(
  zk: ZooKeeper,
  { path, paths = [path], deletes = false }: { path: string; paths?: readonly string[]; deletes?: boolean },
  known?: Map<string, Summary>,
): Promise<string[]> {
  const touched = path === '/' ? paths : [parentOf(path), ...paths];
  const recognizeAll = (lookUp: LookUp): Recipe[] => {
    const recipesAt = (places: readonly string[]): Recipe[] =>
      [...new Set(places.map((each) => recipePathOf(each, lookUp)))].flatMap(
        (each) => recognize(each, lookUp, { membersMax: 100 }) ?? [],
      );
    const around = recipesAt(ancestorsOf(path)).find(isSealed);
    if (around !== undefined) return [around];
    const found = recipesAt(touched);
    const sealed = found.filter(isSealed);
    return found.filter((recipe) => !isBelow(recipe.path, sealed));
  };
  const recipes = await withSummaries(zk, recognizeAll, known);
  const sentences = recipes
    .slice(0, RECIPES_MAX)
    .flatMap((recipe) => [
      `${recipe.path}: ${kindOf(recipe).stateOf(recipe)}.`,
      ...(deletes ? lossIn(recipe, path) : []),
    ]);
  if (recipes.length > RECIPES_MAX)
    sentences.push(`It touches ${counted(recipes.length - RECIPES_MAX, 'more recipe')}.`);
  return sentences;
}

function lossIn(recipe: Recipe, deleted: string): string[] {
  const loss = kindOf(recipe).lossOf?.(recipe.members.find(({ path }) => `${path}/`.startsWith(`${deleted}/`)));
  return loss === undefined ? [] : [loss];
}

const ancestorsOf = (path: string): string[] => (path === '/' ? [] : [...ancestorsOf(parentOf(path)), parentOf(path)]);
