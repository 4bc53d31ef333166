/** What Nest injects by. They are text, so that the copies for `import` and `require` agree. */
import { checkMethods } from 'zookeeper-client-ts/internal';
import type { Model } from 'zookeeper-recipes-ts';
import { checkName } from './paths.ts';

/** The token of the options of `forRoot` and `forRootAsync`. A test overrides it with those of its server. */
export const CURATOR_OPTIONS = 'CuratorOptions';

/** The token of {@link InjectLocks}. */
export const CURATOR_LOCKS = 'CuratorLocks';

/** The token of {@link InjectQueue}. */
export function getQueueToken(name: string): string {
  return `CuratorQueue_${checkName('a queue', name)}`;
}

/** The token of {@link InjectModel}. @throws InvalidArgumentError if the model's path has a parameter */
export function getModelToken(model: Pick<Model<'/', unknown>, 'path'>): string {
  checkMethods(model, 'model', ['path']);
  return `CuratorModel_${model.path()}`;
}
