import type { Report } from '../../src/api.ts';
import type { Ensemble } from '../feed.ts';
import { number } from '../format.ts';
import { Facts, Filter, Notice } from '../part/controls.tsx';
import { RecipeCard } from '../part/recipe-card.tsx';
import { hrefTo } from '../route.ts';
import { Problems, toneOf } from './ensemble.tsx';
import type { View } from './view.ts';

const RECIPES_MAX = 6;

export const overviewView: View = {
  name: 'overview',
  title: 'Compare',
  query: ({ filter }) => ({ recipes: { filter, kind: '', from: 0, count: RECIPES_MAX } }),
  Content: ({ route, ensembles }) => (
    <>
      <div class="bar end">
        <Filter route={route} label="Filter the recipes of all ensembles" />
      </div>
      <div class="cards fitted">
        {ensembles.map((each) => each.report && <Column key={each.name} ensemble={each} report={each.report} />)}
      </div>
    </>
  ),
};

function Column({
  ensemble: { name, open },
  report: { ensemble, recipes, outage, now },
}: {
  ensemble: Ensemble;
  report: Report;
}) {
  const place = { ensemble: name, open };
  return (
    <section class="stack" aria-label={name}>
      <div class="card">
        <h2 class="crumbs">
          <a href={hrefTo({ view: 'ensemble', ...place })}>{name}</a>
        </h2>
        {outage && <Notice level="error">No connection: {outage}</Notice>}
        <Problems status={ensemble} />
        <Facts
          layout="figures"
          facts={[
            ['Recipes', number(recipes.matching)],
            ['Requests / s', number(ensemble.requestsPerSecond)],
            ['Writes / s', number(ensemble.writesPerSecond)],
          ]}
        />
        <Facts
          facts={ensemble.servers.map((server) => [
            server.address,
            <span key={server.address} class={`badge ${toneOf(server)}`}>
              {server.role}
            </span>,
          ])}
        />
      </div>
      {recipes.shown.slice(0, RECIPES_MAX).map((recipe) => (
        <RecipeCard key={recipe.path} recipe={recipe} now={now} place={place} />
      ))}
      <a class="button" href={hrefTo({ view: 'recipes', ...place })}>
        <span class="clipped">All recipes of {name}</span>
      </a>
    </section>
  );
}
