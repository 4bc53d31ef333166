/**
 * A process of `waiters.ts` with one client. For each order it adds waiters to a mutex; each releases as soon as it
 * holds. It ends with exit code 1 if its connection is interrupted.
 */
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';

export interface Order {
  readonly path: string;
  readonly count: number;
}

const client = await connect(process.argv[2] ?? '', { sessionTimeoutMs: 10_000 });
const stopListening = client.on('state', (state) => {
  if (state !== 'CONNECTED') process.exit(1);
});
process.on('message', async ({ path, count }: Order) => {
  // All processes of a machine share this clock.
  const grantedAtMs = () =>
    new InterProcessMutex(client, path).using(async () => Number(process.hrtime.bigint()) / 1e6);
  process.send?.(await Promise.all(Array.from({ length: count }, grantedAtMs)));
});
process.on('disconnect', () => {
  stopListening();
  void client.close();
});
process.send?.('connected');
