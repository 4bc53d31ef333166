/** Reads member lists from the places where servers keep them: messages, transactions and the tree. */
import { JuteReader, OpCode, toZxid, txn as txnCodec } from 'zookeeper-protocol-ts';
import { EnsembleLineError, EnsembleLines } from '../../config/ensemble-lines.ts';
import type { Database } from '../../database.ts';
import type { Ensemble } from '../../ensemble.ts';
import { type EnsembleReader, isReconfigured, type Membership } from '../../membership.ts';

/** Parses what `Ensemble.text` writes. Returns undefined for a text that is no valid list. */
export function parseEnsemble(text: string): Ensemble | undefined {
  const lines = new EnsembleLines();
  try {
    for (const line of text.split('\n')) lines.take(...splitLine(line));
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

/** The list in a reconfiguration; undefined for any other transaction. */
export function proposedText(txn: Uint8Array): string | undefined {
  // The last byte of the type, which follows session, cxid, zxid and time. No other type ends in this byte.
  if (txn[31] !== OpCode.reconfig) return undefined;
  const { body } = txnCodec.read(new JuteReader(txn));
  return body.type === OpCode.reconfig ? Buffer.from(body.data ?? []).toString() : undefined;
}

export const ENSEMBLE_READER: EnsembleReader = {
  ofText: parseEnsemble,
  ofTxn(bytes) {
    const text = proposedText(bytes);
    if (text === undefined) return undefined;
    const list = parseEnsemble(text);
    // With its old list, this server would count false quorums.
    if (list === undefined) throw new Error(`the leader proposes an unreadable member list: ${inOneLine(text)}`);
    return list;
  },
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
