import { expect, it } from 'vitest';
import { toEpoch, toServerId } from 'zookeeper-protocol-ts';
import { formatId, parseId } from '../../identity.ts';
import { chooseId } from './id-choice.ts';

const [A, B, NEW] = ['a', 'b', 'c'].map((digit) => digit.repeat(16));

/** Server 1 leads three voters in epoch 5. Each text is a member's stored id, and the first is the leader's. */
function choice(texts: readonly string[]): string {
  const ids = texts.map((text) => parseId(text));
  const stored = new Map(ids.map((id, index) => [toServerId(index + 1), id]));
  const hasQuorum = (holds) => [1, 2, 3].filter(holds).length >= 2;
  return formatId(chooseId({ own: ids[0], stored, epoch: toEpoch(5), membership: { hasQuorum }, newName: () => NEW }));
}

it.each([
  ['proposes nothing before it has heard a quorum', [''], ''],
  ['proposes a new id if a quorum has none', ['', ''], `${NEW},proposed,5`],
  ['proposes again what an earlier leader may have confirmed', ['', `${A},proposed,3`], `${A},proposed,5`],
  ['prefers the latest proposal to its own', [`${A},proposed,2`, `${B},proposed,3`], `${B},proposed,5`],
  ['does not confirm the proposal of an earlier epoch', [`${A},proposed,3`, `${A},proposed,3`], `${A},proposed,5`],
  ['waits until a quorum has stored its proposal', [`${A},proposed,5`, `${A},proposed,3`], `${A},proposed,5`],
  ['confirms what a quorum has stored', [`${A},proposed,5`, `${A},proposed,5`], `${A},confirmed,5`],
  ['gives up its proposal for a confirmed id', [`${A},proposed,5`, '', `${B},confirmed,1`], `${B},confirmed,1`],
  ["keeps its confirmed id against a stranger's", [`${A},confirmed,1`, `${B},confirmed,4`], `${A},confirmed,1`],
  ['confirms a recovered id', [`${A},recovered,4,${B}`, `${A},recovered,4,${B}`], `${A},confirmed,4,${B}`],
  ['takes the id that has replaced its own', [`${B},confirmed,1`, `${A},confirmed,4,${B}`], `${A},confirmed,4,${B}`],
])('a leader %s', (_, stored, expected) => {
  expect(choice(stored)).toBe(expected);
});
