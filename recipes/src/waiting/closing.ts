/** Limits on how long a recipe waits for its cleanup when the servers do not respond. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { canWrite } from './outage.ts';

/** Resolves when `work` is done or the client can't write; the work then continues. `work` must not reject. */
export function doneUnlessOffline(client: CuratorFramework, work: Promise<void> = Promise.resolve()): Promise<void> {
  return new Promise((resolve) => {
    const look = () => {
      if (!canWrite(client)) resolve();
    };
    const unsubscribe = client.on('state', look);
    look();
    void work.then(() => {
      unsubscribe();
      resolve();
    });
  });
}

const CLEAN_UP_WAIT_MS = 750;

/**
 * For a call that has failed: waits for its clean-up, which never rejects. If the server is silent, the clean-up goes
 * on in the background.
 */
export function doneUnlessSlow({ clock }: CuratorFramework, cleanUp: Promise<void>): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.after(CLEAN_UP_WAIT_MS, resolve);
    void cleanUp.then(() => {
      timer.cancel();
      resolve();
    });
  });
}
