/** The lifecycle of a recipe. It never returns to an earlier state. */
import { ZooKeeperError } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';

/** Created, started, closed. A recipe may be started before its client: it waits. */
export type RecipeState = 'LATENT' | 'STARTED' | 'CLOSED';

/** The recipe can't do that in its present state: it is not started, was started before, or is closed. */
export class RecipeStateError extends ZooKeeperError {
  override readonly name = 'RecipeStateError';
  override readonly code = 'RECIPE_STATE';
}

shareClasses({ RecipeStateError });
