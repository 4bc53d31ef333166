/**
 * For the unit tests of recipes: two clients on a server, all of them the shipped ones, in simulated time. A test runs code of one
 * client with `perform`, and of the other with `performElsewhere`; nothing else takes time.
 */
import { ExponentialBackoffRetry, type RetryPolicy } from 'zookeeper-client-ts';
import { ClientWorld, type ClientWorldOptions } from '../client/client-world.fixture.ts';
import type { MessageFault } from '../simulator/message-faults.ts';

export interface ConnectedOptions
  extends Pick<
    ClientWorldOptions,
    'seed' | 'zookeeperCompatibility' | 'logger' | 'hasOffers' | 'connectionStateErrorPolicy'
  > {
  /** What goes wrong for the first client. More may be added while it runs. */
  readonly faults?: readonly MessageFault[];
  /** Of the first client. Default: one that is patient enough for any fault. */
  readonly retry?: RetryPolicy;
}

/** Both are connected. */
export async function connected({ retry, ...options }: ConnectedOptions = {}): Promise<ClientWorld> {
  const run = new ClientWorld({ retry: retry ?? new ExponentialBackoffRetry(100, 8), ...options });
  await run.runFor(10);
  await run.perform(() => run.client.start().blockUntilConnected());
  await run.performElsewhere(() => run.other.start().blockUntilConnected());
  return run;
}
