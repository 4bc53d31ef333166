import { lookOf } from 'page:kinds';
import { shownPath } from '../../src/wording.ts';
import { number } from '../format.ts';
import type { CardProps } from '../look.ts';
import { Changes, changesOf } from '../part/changes.tsx';
import { contentsQueryOf } from '../part/contents.tsx';
import { Empty, Notice, PathLink } from '../part/controls.tsx';
import { roleOf, timeOf } from '../part/line.tsx';
import { RecipeCard } from '../part/recipe-card.tsx';
import { hrefTo } from '../route.ts';
import { revealsSecrets, type View, type ViewProps } from './view.ts';

const CHANGES_MAX = 20;

export const recipeView: View = {
  name: 'recipe',
  title: 'Recipe',
  query: (route, state) => ({
    selected: route.path,
    contents: contentsQueryOf(route),
    refreshes: state.refreshes,
    revealsSecrets: revealsSecrets(route, state),
  }),
  Content: OneRecipe,
};

function OneRecipe(props: ViewProps) {
  const {
    route: { path },
    ensemble,
    report: { selected },
  } = props;
  const { recipe, problem, stat } = selected?.path === path ? selected : {};
  const showsZnodes = !(recipe && lookOf(recipe.kind).History);
  const changes = changesOf(
    ensemble,
    (change) => `${change.path}/`.startsWith(`${path}/`) && (showsZnodes || change.topic !== 'znode'),
  );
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
        <CardAndMore key={path} {...props} recipe={recipe} now={props.report.now} look={lookOf(recipe.kind)} />
      ) : (
        <Empty title={shownPath(path) || 'No path'}>
          {problem ?? (stat ? 'No recipe is in use at this path.' : 'Loading…')}
        </Empty>
      )}
      {changes.length > 0 && <Changes changes={changes.slice(0, CHANGES_MAX)} />}
    </>
  );
}

function CardAndMore(props: ViewProps & CardProps) {
  const { recipe, now, look } = props;
  const holder = recipe.members.find(({ isActive }) => isActive);
  return (
    <div class={look.Contents ? 'stack with-contents' : 'split'}>
      <RecipeCard recipe={recipe} now={now} />
      {look.Contents ? (
        <look.Contents {...props} />
      ) : (
        <div class="stack">
          {look.History && <look.History {...props} />}
          {recipe.members.length > 0 && <Members {...props} />}
          {look.toFree && holder && (
            <Notice level="hint">
              {look.toFree}, stop or restart the process that has it. As a last resort, delete{' '}
              <PathLink path={holder.path}>its znode</PathLink>
              {!props.hello.allowsWrites && ' with zkcli'}: the process may then go on working beside the next one.
            </Notice>
          )}
        </div>
      )}
    </div>
  );
}

function Members({ recipe, now, look }: CardProps) {
  const more = recipe.waiting + recipe.active - recipe.members.length;
  return (
    <table aria-label="Members">
      <thead>
        <tr>
          <th>Place</th>
          <th>Id</th>
          <th>Session</th>
          <th>Time</th>
        </tr>
      </thead>
      <tbody>
        {recipe.members.map((member) => (
          <tr key={member.path}>
            <td>
              <span class={`badge ${member.isActive ? look.tone : ''}`}>{roleOf(member, { recipe, look })}</span>
            </td>
            <td>
              <PathLink path={member.path}>{member.label || '…'}</PathLink>{' '}
              {member.note && <span class="badge">{member.note}</span>}
            </td>
            <td class="muted path">
              {member.session}
              {member.address && ` at ${member.address}`}
            </td>
            <td class="muted">{timeOf(member, now)}</td>
          </tr>
        ))}
        {more > 0 && (
          <tr>
            <td class="muted" colSpan={4}>
              and {number(more)} more
            </td>
          </tr>
        )}
      </tbody>
    </table>
  );
}
