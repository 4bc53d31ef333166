import type { FunctionComponent } from 'preact';
import type { Hello, Query, Report } from '../../src/api.ts';
import type { Ensemble } from '../feed.ts';
import type { Route } from '../route.ts';

/** State that does not belong into a URL. */
export interface ViewState {
  readonly rowsFrom: number;
  /** The znode whose secrets are shown. */
  readonly revealed: Pick<Route, 'ensemble' | 'path'> | undefined;
  /** How often the user has asked to read a recipe's list again. */
  readonly refreshes: number;
}

export interface ViewProps {
  readonly hello: Hello;
  readonly route: Route;
  readonly ensembles: readonly Ensemble[];
  readonly ensemble: Ensemble;
  readonly report: Report;
  readonly state: ViewState;
  update(change: Partial<ViewState>): void;
}

export interface View {
  /** In the URL. */
  readonly name: string;
  readonly title: string;
  /** What the view needs from the back end. */
  query?(route: Route, state: ViewState): Partial<Query>;
  readonly Content: FunctionComponent<ViewProps>;
}

export const revealsSecrets = ({ ensemble, path }: Route, { revealed }: ViewState): boolean =>
  revealed?.path === path && revealed.ensemble === ensemble;
