import { expect } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import type { EnsembleOfProcesses } from '../ensemble/ensemble-processes.fixture.ts';
import { SILENT_LOGGER } from './lease-holder.fixture.ts';

/**
 * Has a worker on each of three members run a job. A server that received an operation which it lacks would hang up, so no
 * connection may be lost. Resolves to whether each got offers.
 */
export async function offersOfMembers(ensemble: EnsembleOfProcesses): Promise<boolean[]> {
  const clients = await Promise.all(
    [1, 2, 3].map((id) =>
      connect(ensemble.member(id).connectString, { logger: SILENT_LOGGER, ensembleTracker: false }),
    ),
  );
  const queues = clients.map((client) => new JobQueue<number>(client, '/offered'));
  const [states, running]: [string[], (() => void)[]] = [[], []];
  try {
    for (const client of clients) client.on('state', (state) => state === 'CONNECTED' || states.push(state));
    for (const queue of queues) queue.work(() => new Promise<void>((resolve) => running.push(resolve)));
    await Promise.all(queues.map((queue) => queue.add(0)));
    await expect.poll(() => running.length).toBe(3);
    expect(states).toEqual([]);
    return await Promise.all(clients.map(({ zookeeper }) => zookeeper.hasOffers()));
  } finally {
    for (const end of running) end();
    await Promise.all(queues.map((queue) => queue.close()));
    await Promise.all(clients.map((client) => client.close()));
  }
}
