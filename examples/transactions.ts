/**
 * Several writes that happen together or not at all: money moves from one znode to another. Two tellers work on the
 * same accounts at the same time; the versions ensure that neither overwrites what the other has done.
 *
 *     npx tsx node_modules/curator-ts/examples/transactions.ts
 */
import { BadVersionError, type CuratorFramework, connect } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

/** Reads both accounts, and writes both only if neither has changed since: else it starts over. */
async function transfer(client: CuratorFramework, { from, to, amount }: { from: string; to: string; amount: number }) {
  for (;;) {
    const [source, target] = await Promise.all([client.getData(from), client.getData(to)]);
    const left = Number(source.data) - amount;
    if (left < 0) throw new RangeError(`${from} has only ${source.data}`);
    try {
      return await client.transaction([
        client.op.setData(from, String(left), { version: source.stat.version }),
        client.op.setData(to, String(Number(target.data) + amount), { version: target.stat.version }),
        client.op.create('/ledger/entry-', { mode: 'PERSISTENT_SEQUENTIAL', data: `${from} ${to} ${amount}` }),
      ]);
    } catch (error) {
      if (!(error instanceof BadVersionError)) throw error;
    }
  }
}

const connectString = embedded('./data');
// All paths lie below the namespace, so the deletion below can't reach other data in the folder.
const options = { namespace: 'example-bank' };
await using alice = await connect(connectString, options);
await using bob = await connect(connectString, options);

// An earlier run has left these.
for (const path of ['/ledger', '/savings', '/current']) await alice.delete(path, { children: true, quietly: true });

// A transaction in Curator's builder style.
await alice
  .transaction()
  .create()
  .forPath('/ledger')
  .and()
  .create()
  .forPath('/savings', '100')
  .and()
  .create()
  .forPath('/current', '0')
  .and()
  .commit();

await Promise.all(
  [alice, bob].flatMap((teller) =>
    Array.from({ length: 5 }, () => transfer(teller, { from: '/savings', to: '/current', amount: 10 })),
  ),
);
const [savings, current] = await Promise.all([alice.getData('/savings'), alice.getData('/current')]);
const entries = await alice.getChildren('/ledger');
console.log(`savings ${savings.data}, current ${current.data}, after ${entries.length} transfers`);

try {
  await alice.transaction([alice.op.create('/never'), alice.op.delete('/savings', { version: 0 })]);
} catch (error) {
  if (!(error instanceof BadVersionError)) throw error;
  console.log(`refused as a whole: ${error.operationCodes?.join(', ')}`);
}
