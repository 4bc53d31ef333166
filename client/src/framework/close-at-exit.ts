import type { CuratorFramework } from './framework.ts';

/** Returns a function that undoes the call. */
export const closeAtExit =
  (_client: CuratorFramework): (() => void) =>
  () =>
    undefined;
