import { lookOf } from 'page:kinds';
import type { Recipe } from '../../src/api.ts';
import { shownPath } from '../../src/wording.ts';
import { hrefTo, type Route } from '../route.ts';
import { Notice } from './controls.tsx';
import { Icon } from './icon.tsx';

const GUESS = "Other znodes look the same. The path's name or the shape of the data decided.";

interface Props {
  readonly recipe: Recipe;
  readonly now: number;
}

/** `place` leads the link to another ensemble. */
export function RecipeCard({ recipe, now, place }: Props & { place?: Partial<Route> }) {
  const { path, kind, variant, isGuess } = recipe;
  const look = lookOf(kind);
  const summary = look.summaryOf?.(recipe);
  const Heading = place ? 'h3' : 'h2';
  return (
    <article class={`card recipe ${look.tone}`} aria-label={shownPath(path)}>
      <header>
        <span class="emblem">
          <Icon path={look.icon} />
        </span>
        <div>
          <Heading>
            <a class="path" href={hrefTo({ view: 'recipe', path, ...place })}>
              {shownPath(path)}
            </a>
          </Heading>
          <small>
            {variant}
            {isGuess && <span title={GUESS}>, probably</span>}
          </small>
        </div>
        {summary && <span class={`badge ${look.summaryTone ?? ''}`}>{summary}</span>}
      </header>
      {recipe.problem && <Notice level="warning">{recipe.problem}</Notice>}
      <look.Body {...{ recipe, now, look }} />
      {recipe.troubles?.map(({ code, level, text }) => (
        <Notice key={code} level={level}>
          <bdi>{text}</bdi>
        </Notice>
      ))}
    </article>
  );
}
