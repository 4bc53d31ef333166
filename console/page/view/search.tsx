import { capitalized, counted } from '../../src/wording.ts';
import { call } from '../call.ts';
import { Empty, NOT_BLANK, PathLink, useAction, wordsIn } from '../part/controls.tsx';
import { SearchProgress } from '../part/search-progress.tsx';
import { go } from '../route.ts';
import type { View, ViewProps } from './view.ts';

export const searchView: View = {
  name: 'search',
  title: 'Search',
  query: () => ({ wantsMatches: true }),
  Content: Search,
};

/** A URL fills the form, but only a person starts a search. */
function Search({ route, ensemble, report: { search } }: ViewProps) {
  const { onSubmit, failure } = useAction();
  const start = (form: FormData): Promise<void> => {
    const [text, path, includesData] = [wordsIn(form, 'text'), wordsIn(form, 'path'), form.has('data')];
    go({ filter: text, path, kind: includesData ? 'data' : '' }, { replaces: true });
    return call('search', { ensemble: ensemble.index, text, path, includesData });
  };
  return (
    <>
      <form class="card bar search" onSubmit={onSubmit(start)}>
        <label class="grow">
          Name contains
          <input name="text" {...NOT_BLANK} defaultValue={route.filter} autocomplete="off" />
        </label>
        <label class="grow">
          Below
          <input name="path" required defaultValue={route.path || '/'} autocomplete="off" />
        </label>
        <label class="check">
          <input name="data" type="checkbox" defaultChecked={route.kind === 'data'} />
          Also in the data
        </label>
        <button type="submit" class="primary">
          Search
        </button>
      </form>
      {failure}
      {search && <SearchProgress search={search} ensemble={ensemble.index} />}
      {search?.text ? (
        <section class="card" aria-label="Matches">
          <h2>
            {capitalized(counted(search.matching, 'match', 'matches'))} for “{search.text}”
          </h2>
          <ul class="matches">
            {search.matches.map((path) => (
              <li key={path}>
                <PathLink path={path} />
              </li>
            ))}
          </ul>
          {search.matching > search.matches.length && (
            <small>These are the first {search.matches.length}. Narrow the search to see others.</small>
          )}
        </section>
      ) : (
        <Empty title="Find znodes by name or data">
          A search is slow on purpose, to spare the ensemble. It goes on while you use the other views, and it also
          finds recipes.
        </Empty>
      )}
    </>
  );
}
