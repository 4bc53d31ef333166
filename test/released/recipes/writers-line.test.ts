/** A writer that loses too often asks for a turn, with a ticket and a gate. Both versions must know those of the other. */
import { describe, expect } from 'vitest';
import { z } from 'zod';
import { inBothOrders } from './versions.ts';

const GATE = '_c_00000000-0000-0000-0000-000000000000-write';
const TICKET = /^_c_00000000-[\da-f]{16}-([\da-f]{2})-[\da-f]{7}-write$/;

const countOf = ({ model, client }) => model('/r', z.number()).at(client);

/** Lets an update lose until it has a turn. @returns the names in the line at that time */
async function namesInTurn(version) {
  const { client } = version;
  const requests = [];
  let names = [];
  const note = (children) => {
    if (children.includes(GATE)) names = children.filter((name) => name.startsWith('_c_00000000-')).sort();
  };
  await countOf(version).update((count) => {
    // A session's requests keep their order, so these come before the update's write.
    if (names.length === 0) requests.push(client.getChildren('/r').then(note), client.setData('/r', `${count}`));
    return count + 1;
  });
  await Promise.all(requests);
  return names;
}

describe('the line of writers', () => {
  inBothOrders('a writer waits for the turn of a frozen one, and then deletes its ticket', async (one, other) => {
    await countOf(one).set(0);
    const names = await namesInTurn(one);
    expect(names).toEqual([GATE, expect.stringMatching(TICKET)]);
    await expect.poll(() => one.client.getChildren('/r')).not.toContainEqual(expect.stringMatching(TICKET));

    // A real turn could end before the other writer comes. This copy stays, as that of a frozen process does.
    for (const name of names) await one.client.create(`/r/${name}`, { mode: 'EPHEMERAL', data: '' });
    const before = performance.now();
    await countOf(other).update((count) => count + 1);
    const turnMs = 100 * Number.parseInt(TICKET.exec(names[1])[1], 16);
    // The client's clock may round to whole milliseconds.
    expect(performance.now() - before).toBeGreaterThan(turnMs - 1);
    await expect.poll(() => one.client.getChildren('/r')).not.toContain(names[1]);
    expect(await countOf(one).get()).toBe(2);
  });
});
