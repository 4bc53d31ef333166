import { useLayoutEffect, useState } from 'preact/hooks';
import type { Hello } from '../src/api.ts';
import { shownPath } from '../src/wording.ts';
import { Feed } from './feed.ts';
import { Header } from './header.tsx';
import { Empty, Notice } from './part/controls.tsx';
import { useRoute } from './route.ts';
import { ensembleView } from './view/ensemble.tsx';
import { historyView } from './view/history.tsx';
import { overviewView } from './view/overview.tsx';
import { recipeView } from './view/recipe.tsx';
import { recipesView } from './view/recipes.tsx';
import { searchView } from './view/search.tsx';
import { treeView } from './view/tree.tsx';
import type { ViewState } from './view/view.ts';

const TABS = [recipesView, treeView, searchView, ensembleView, historyView];
/** The first page lists the troubles of all ensembles, and has the cards of one. */
const ONLY_ATTENTION = { recipes: { filter: '', kind: '', from: 0, count: 0 } };

export function App({ hello, onLoginChange }: { hello: Hello; onLoginChange(): void }) {
  const route = useRoute();
  const [feed] = useState(() => new Feed(hello));
  const [, setUpdates] = useState(0);
  const [state, setState] = useState<ViewState>({ rowsFrom: 0, revealed: undefined, refreshes: 0 });
  const { ensembles } = feed;
  const tabs = TABS.filter((tab) => tab !== ensembleView || !hello.isMounted);
  const view = [...tabs, overviewView, recipeView].find(({ name }) => name === route.view) ?? recipesView;
  const ensemble = route.ensemble === '' ? ensembles[0] : ensembles.find(({ name }) => name === route.ensemble);
  const report = ensemble?.report;

  useLayoutEffect(() => {
    if (ensemble !== undefined) ensemble.open = route.open;
    const query = view.query?.(route, state);
    const ofOthers = view === overviewView ? query : view === recipesView && ONLY_ATTENTION;
    feed.ask(ensembles.map((each) => ({ open: each.open, ...(each === ensemble ? query : ofOthers) })));
    document.title = [view === recipeView ? shownPath(route.path) : route.path, view.title, ensemble?.name, 'zkconsole']
      .filter(Boolean)
      .join(' · ');
  }, [route, state]);
  useLayoutEffect(() => {
    void feed.run({ onUpdate: () => setUpdates((count) => count + 1), onLoginChange });
    return () => feed.stop();
  }, []);

  const update = (change: Partial<ViewState>) => setState((old) => ({ ...old, ...change }));
  const [problem] = report?.ensemble.problems ?? [];
  return (
    <>
      <Header
        {...{ hello, feed, ensemble, onLoginChange }}
        tabs={ensembles.length > 1 ? [...tabs, overviewView] : tabs}
        current={view === recipeView ? recipesView : view}
      />
      <main class={`view-${view.name}`}>
        <h1 class="unseen">{view.title}</h1>
        {feed.failure && <Notice level="error">{feed.failure} What you see may be out of date. Trying again…</Notice>}
        {!feed.failure && report?.outage && view !== overviewView && (
          <Notice level="error">
            <strong>No connection to the ensemble.</strong> What you see may be out of date. Reconnecting…
            <small>{problem?.text.startsWith('No quorum') ? problem.text : report.outage}</small>
          </Notice>
        )}
        {ensemble === undefined && (
          <Empty title={`This console has no ensemble called ${route.ensemble}`}>
            <a href="#/recipes">Show {ensembles[0]?.name}</a>
          </Empty>
        )}
        {ensemble && report && (
          <view.Content key={ensemble.name} {...{ hello, route, ensembles, ensemble, report, state, update }} />
        )}
      </main>
    </>
  );
}
