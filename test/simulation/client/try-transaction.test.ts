import { expect, it } from 'vitest';
import { tryTransaction } from 'zookeeper-client-ts/internal';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

it("a refused transaction names the caller's own operation, and says whether it was resent", async () => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  await run.runFor(100);
  const { client } = run;
  const create = client.op.create('/a');
  const send = () => run.perform(() => tryTransaction(client, [client.op.check('/'), create]));
  faults.push({ message: run.wire.messages.reply + 1, direction: 'reply', kind: 'cut before' });
  const outcomes = [await send(), await send()];
  expect(outcomes).toMatchObject([
    { code: 'NODE_EXISTS', wasResent: true },
    { code: 'NODE_EXISTS', wasResent: false },
  ]);
  for (const outcome of outcomes) expect(outcome.kind === 'refused' && outcome.op).toBe(create);
});
