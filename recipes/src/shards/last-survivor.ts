/** Warns if one instance could not hold all its keys. It must when it is the first to start, or the last to survive. */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { done, RecipeLoop } from '../waiting/recipe-loop.ts';
import { lockPathOf } from './layout.ts';

/** As long as the name of a key's lock. */
const LOCK_NAME = '_c_00000000-0000-0000-0000-000000000000-__WRIT__0000000000';

/** Resolves to whether it has warned. Never rejects: the locks of the keys meet any lasting error too. */
export function warnIfTooMany(
  client: CuratorFramework,
  path: string,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const step = async () => {
    const { root } = internalsOf(client).watchScope.namespace;
    const paths = keys.map((key) => `${root}${lockPathOf(path, key)}/${LOCK_NAME}`);
    const { count, bytesMax } = await client.zookeeper.countFitting(paths);
    if (count === paths.length) return done(false);
    const line =
      `shards ${path}: one instance can hold only about ${count} of the ${paths.length} keys. If only one instance is left, ` +
      `the other keys will have no owner. On Apache's servers, a session's ephemeral paths are limited to ${bytesMax} bytes. ` +
      'Use fewer or shorter keys, or raise jute.maxbuffer on all servers and then frameBytesMax';
    internalsOf(client).log('alert', () => ({ line, recipe: 'shards', path }));
    return done(true);
  };
  return new RecipeLoop(client, path).run(step, { signal }).catch(() => false);
}
