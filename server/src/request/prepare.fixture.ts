import { JuteReader, JuteWriter, readTxnBody, type TxnBody } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import type { Outlook } from './outlook.ts';
import { prepare } from './prepare.ts';
import type { Request } from './request.ts';

/** Prepares a write behind other bytes, and decodes the body with the protocol's codec. */
export function preparedBody(request: Request, outlook: Outlook): TxnBody {
  const writer = new JuteWriter();
  writer.writeInt(7);
  const type = prepare(request, outlook, writer);
  const reader = new JuteReader(writer.take());
  assert(reader.readInt() === 7, 'the bytes before the body stay');
  const body = readTxnBody(type, reader);
  assert(reader.remaining === 0, 'nothing follows the body');
  return body;
}
