/** Reads member lists from the places where servers keep them: messages, transactions and the tree. */

import { JuteReader, OpCode, toZxid, txn as txnCodec } from 'zookeeper-protocol-ts';
import { EnsembleLineError, EnsembleLines } from '../../config/ensemble-lines.ts';
import type { Database } from '../../database.ts';
import type { Ensemble } from '../../ensemble.ts';
import { type EnsembleReader, isReconfigured, type Membership, type Transactions } from '../../membership.ts';

/** Parses what `Ensemble.text` writes. Returns undefined for a text that is no valid list. */
export function parseEnsemble(text: string): Ensemble | undefined {
  const lines = new EnsembleLines();
  try {
    for (const [key, value] of text.split('\n').map(splitLine)) lines.take(key, value);
    return lines.complete({ standaloneEnabled: false });
  } catch (error) {
    if (error instanceof EnsembleLineError) return undefined;
    throw error;
  }
}

export function splitLine(line: string): [key: string, value: string] {
  const [key = '', ...value] = line.split('=');
  return [key.trim(), value.join('=').trim()];
}

/** The lists of the reconfigurations in a batch. */
export function proposedTexts(batch: Transactions): string[] {
  const texts: string[] = [];
  batch.scan((start, end) => {
    // The last byte of the type, which follows session, cxid, zxid and time. No other type ends in this byte.
    if (end - start < 32 || batch.bytes[start + 31] !== OpCode.reconfig) return;
    const { body } = txnCodec.read(new JuteReader(batch.bytes.subarray(start, end)));
    if (body.type === OpCode.reconfig) texts.push(Buffer.from(body.data ?? []).toString());
  });
  return texts;
}

export const ENSEMBLE_READER: EnsembleReader = {
  ofText: parseEnsemble,
  ofBatch: (batch) =>
    proposedTexts(batch).map((text) => {
      const list = parseEnsemble(text);
      // With its old list, this server would count false quorums.
      if (list === undefined) throw new Error(`the leader proposes an unreadable member list: ${inOneLine(text)}`);
      return list;
    }),
};

/** The last two reconfigurations of a recovered history, oldest first. */
export const listsIn = ({ configs }: Database): Ensemble[] =>
  configs.flatMap(({ text, mzxid }) => {
    const list = parseEnsemble(text);
    // Apache ZooKeeper lets the super user write any text there.
    return list?.version === mzxid && isReconfigured(list) ? [list] : [];
  });

export const inOneLine = (text: string): string => text.trim().replaceAll('\n', ', ');

/** Shows the committed list in `/zookeeper/config`. */
export function showMembers(
  { committed, proposed, isDynamic }: Membership,
  { tree, lastZxid }: Database,
  wallTime: number,
): void {
  // A read-only server may have replayed an uncommitted change, which its next snapshot must hold.
  if (committed.isAlone || (proposed !== undefined && proposed.version <= lastZxid)) return;
  tree.setConfig(Buffer.from(committed.text), wallTime, toZxid(isDynamic ? committed.version : 0n));
}
