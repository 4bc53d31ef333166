import { lookOf } from 'page:kinds';
import { call } from '../call.ts';
import { Attention } from '../part/attention.tsx';
import { Choices, Empty, Filter, Notice, Pager, pageOf, useAction } from '../part/controls.tsx';
import { Icon } from '../part/icon.tsx';
import { RecipeCard } from '../part/recipe-card.tsx';
import { SearchProgress } from '../part/search-progress.tsx';
import { hrefTo } from '../route.ts';
import type { View, ViewProps } from './view.ts';

const PAGE_SIZE = 60;

export const recipesView: View = {
  name: 'recipes',
  title: 'Recipes',
  query: (route) => ({
    recipes: { filter: route.filter.trim(), kind: route.kind, from: pageOf(route) * PAGE_SIZE, count: PAGE_SIZE },
  }),
  Content: Recipes,
};

function Recipes(props: ViewProps) {
  const { route, ensemble, report } = props;
  const { recipes, search, now } = report;
  const counts = new Map(Object.entries(recipes.counts));
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const kinds = [...counts].filter(([kind, count]) => count > 0 || kind === route.kind);
  return (
    <>
      <Attention ensembles={props.ensembles} />
      <div class="bar">
        <Choices
          parameter="kind"
          chosen={route.kind}
          choices={[['', 'All', total], ...kinds.map(([kind, count]) => [kind, lookOf(kind).plural, count] as const)]}
        />
      </div>
      <div class="bar spread">
        <Places {...props} />
        <Filter route={route} label="Filter by path, holder or session" />
      </div>
      {search && <SearchProgress search={search} ensemble={ensemble.index} />}
      {recipes.shown.length > 0 && (
        <div class="cards">
          {recipes.shown.map((recipe) => (
            <RecipeCard key={recipe.path} recipe={recipe} now={now} />
          ))}
        </div>
      )}
      {total > 0 && recipes.matching === 0 && <Empty title="No recipe matches" />}
      {total === 0 && (
        <Empty
          title={
            recipes.isLoading
              ? 'Looking for recipes…'
              : `No recipes ${recipes.coversTree ? '' : 'in these folders '}yet`
          }
        >
          Elections, locks and queues appear here as soon as a client uses them.
          {!recipes.isLoading &&
            !recipes.coversTree &&
            ' This tree is large. To look further, add a folder above or search the whole tree.'}
        </Empty>
      )}
      <Pager route={route} total={recipes.matching} size={PAGE_SIZE} />
      {recipes.omissions.length > 0 && (
        <Notice level="hint">
          {recipes.omissions.map((text) => (
            <p key={text}>{text}</p>
          ))}
        </Notice>
      )}
    </>
  );
}

function Places({ hello, route: { open }, ensemble, report }: ViewProps) {
  const { run, failure } = useAction();
  const searchAll = () => run(() => call('search', { ensemble: ensemble.index, path: '/', text: '' }));
  return (
    <div class="bar places">
      <small>Looking in</small>
      {!hello.roots.includes('/') && (
        <span class="chip">{report.recipes.coversTree ? '/ and below' : '/ and small folders'}</span>
      )}
      {hello.roots.map((root) => (
        <span key={root} class="chip">
          {root} and below
        </span>
      ))}
      {open.map((path) => (
        <a
          key={path}
          class="chip"
          aria-label={`Close ${path}`}
          href={hrefTo({ open: open.filter((other) => other !== path) })}
        >
          {path}
          <Icon name="close" />
        </a>
      ))}
      {report.recipes.unopened
        .filter((path) => !open.includes(path))
        .map((path) => (
          <a key={path} class="chip offer" aria-label={`Look in ${path}`} href={hrefTo({ open: [...open, path] })}>
            <Icon name="plus" />
            {path}
          </a>
        ))}
      <button type="button" class="chip offer" onClick={searchAll}>
        Search the whole tree
      </button>
      {failure}
    </div>
  );
}
