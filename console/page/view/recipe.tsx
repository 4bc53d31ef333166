import type { Recipe } from '../../src/api.ts';
import { number } from '../format.ts';
import { Changes, changesOf } from '../part/changes.tsx';
import { Empty, PathLink } from '../part/controls.tsx';
import { RecipeCard, roleOf, timeOf } from '../part/recipe-card.tsx';
import { hrefTo } from '../route.ts';
import type { View, ViewProps } from './view.ts';

const CHANGES_MAX = 20;

export const recipeView: View = {
  name: 'recipe',
  title: 'Recipe',
  query: ({ path }) => ({ selected: path }),
  Content: OneRecipe,
};

function OneRecipe({ route: { path }, ensemble, report: { selected, now } }: ViewProps) {
  const { recipe, problem, stat } = selected?.path === path ? selected : {};
  const changes = changesOf(ensemble, (change) => `${change.path}/`.startsWith(`${path}/`));
  return (
    <>
      <div class="bar spread">
        <a class="button" href={hrefTo({ view: 'recipes' })}>
          All recipes
        </a>
        <a class="button" href={hrefTo({ view: 'tree', path })}>
          Show the znodes
        </a>
      </div>
      {recipe ? (
        <div class="split">
          <RecipeCard recipe={recipe} now={now} />
          {recipe.members.length > 0 && <Members recipe={recipe} now={now} />}
        </div>
      ) : (
        <Empty title={path || 'No path'}>{problem ?? (stat ? 'No recipe is in use at this path.' : 'Loading…')}</Empty>
      )}
      {changes.length > 0 && <Changes changes={changes.slice(0, CHANGES_MAX)} />}
    </>
  );
}

function Members({ recipe, now }: { recipe: Recipe; now: number }) {
  const isQueue = recipe.kind === 'queue';
  const more = recipe.waiting + (isQueue ? 0 : recipe.active) - recipe.members.length;
  return (
    <table aria-label={isQueue ? 'Oldest items' : 'Members'}>
      <thead>
        <tr>
          <th>Place</th>
          <th>{isQueue ? 'Item, oldest first' : 'Id'}</th>
          {!isQueue && <th>Session</th>}
          <th>Time</th>
        </tr>
      </thead>
      <tbody>
        {recipe.members.map((member) => (
          <tr key={member.path}>
            <td>
              <span class={`badge ${member.isActive ? recipe.kind : ''}`}>{roleOf(member, recipe)}</span>
            </td>
            <td>
              <PathLink path={member.path}>{member.label || '…'}</PathLink>{' '}
              {member.note && <span class="badge">{member.note}</span>}
            </td>
            {!isQueue && (
              <td class="muted path">
                {member.session}
                {member.address && ` at ${member.address}`}
              </td>
            )}
            <td class="muted">{timeOf(member, now)}</td>
          </tr>
        ))}
        {more > 0 && (
          <tr>
            <td class="muted" colSpan={isQueue ? 3 : 4}>
              and {number(more)} more
            </td>
          </tr>
        )}
      </tbody>
    </table>
  );
}
