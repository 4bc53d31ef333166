/** The URL holds the state of every view: `#/tree?ensemble=prod&path=/app&open=/app`. */
import { useLayoutEffect, useState } from 'preact/hooks';

const PARAMETERS = ['ensemble', 'path', 'filter', 'kind', 'state', 'group', 'id', 'page', 'as'] as const;

export type Route = Readonly<Record<(typeof PARAMETERS)[number] | 'view', string>> & {
  readonly open: readonly string[];
};

function currentRoute(): Route {
  const [, view, query] = /^#\/(\w*)\??(.*)$/.exec(location.hash) ?? [];
  const parameters = new URLSearchParams(query);
  const text = (name: string) => parameters.get(name) ?? '';
  return {
    view: view || 'recipes',
    ensemble: text('ensemble'),
    path: text('path'),
    filter: text('filter'),
    kind: text('kind'),
    state: text('state'),
    group: text('group'),
    id: text('id'),
    page: text('page'),
    as: text('as'),
    open: parameters.getAll('open'),
  };
}

/** A change that names a view keeps only the ensemble and the open folders. */
export function hrefTo(change: Partial<Route>): string {
  const current = currentRoute();
  const route = { ...(change.view ? { ensemble: current.ensemble, open: current.open } : current), ...change };
  const parameters = new URLSearchParams();
  for (const name of PARAMETERS) if (route[name]) parameters.set(name, route[name]);
  for (const path of new Set(route.open)) parameters.append('open', path);
  return `#/${route.view}${parameters.size > 0 ? '?' : ''}${String(parameters).replaceAll('%2F', '/')}`;
}

export function go(change: Partial<Route>, { replaces = false } = {}): void {
  history[replaces ? 'replaceState' : 'pushState'](null, '', hrefTo(change));
  dispatchEvent(new Event('hashchange'));
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useLayoutEffect(() => {
    const update = () => setRoute(currentRoute());
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  return route;
}

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/'))) || '/';
export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1) || '/';

/** Without the root, which is always open. */
export const ancestorsOf = (path: string): string[] =>
  parentOf(path) === '/' ? [] : [...ancestorsOf(parentOf(path)), parentOf(path)];
