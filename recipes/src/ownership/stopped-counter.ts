/**
 * Apache's server never lets the counter of a path pass 2147483647. Each later child gets that number again, and creates
 * that are in flight together go on with -2147483648, -2147483647 and so on. Such numbers show no order, but czxids do.
 * Our own server wraps, so there the same numbers keep their order.
 *
 * The counter starts anew with the path. The server deletes a container when it finds it empty.
 */
import type { CuratorFramework, Stat } from 'zookeeper-client-ts';
import { counterAfter } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';

const COUNTER_MAX = 2 ** 31 - 1;

/** Whether a stopped counter gives out this number. A counter that wraps passes it too. */
export const isLate = (sequence: number): boolean => sequence === COUNTER_MAX || sequence < -COUNTER_MAX / 2;

/** Twice the number that a path's next child gets. `cversion` is that, minus the children. */
export const twiceCounterOf = (stat: Stat): number => counterAfter(stat.cversion, stat.numChildren);

/** Whether a path's counter stands at its end. If a child has got a late number, the counter has stopped there. */
export const isAtEnd = (stat: Stat | undefined): boolean =>
  stat !== undefined && twiceCounterOf(stat) === counterAfter(COUNTER_MAX, COUNTER_MAX);

/** @param refused what can't be done, such as `no item can be added` */
export const counterStopped = (path: string, refused: string, cause?: unknown): RecipeStateError =>
  new RecipeStateError(
    `${refused}, because the servers' counter of ${path} has stopped at ${COUNTER_MAX}: ` +
      'delete that znode when it has no children, or use another path',
    { path, ...(cause !== undefined && { cause }) },
  );

/** Call it only when a child of `path` has got a late number. @throws RecipeStateError */
export async function refuseIfStopped(
  client: CuratorFramework,
  path: string,
  { refused, signal }: { readonly refused: string; readonly signal?: AbortSignal | undefined },
): Promise<void> {
  if (isAtEnd(await client.checkExists(path, { signal }))) throw counterStopped(path, refused);
}
