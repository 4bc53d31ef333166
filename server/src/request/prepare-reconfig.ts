import { ErrorCode, OpCode, Permission, type ReconfigRequest, type TxnBody } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import { CONFIG_PATH } from '../tree/data-tree.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import { mayDo, type Outlook, type Refusal } from './outlook.ts';
import { changed } from './outstanding-changes.ts';
import type { Request } from './request.ts';

/** A missing permission is reported after the faults of the list, as in Apache ZooKeeper. */
export function prepareReconfig(
  request: Request,
  change: ReconfigRequest,
  { changes, rules, isOpen, reconfigure }: Outlook,
): TxnBody | Refusal {
  if (!rules.reconfigEnabled) return { refused: ErrorCode.RECONFIG_DISABLED };
  if (!isOpen(request.sessionId)) return { refused: ErrorCode.SESSION_EXPIRED };
  if (reconfigure === undefined) return { refused: ErrorCode.UNIMPLEMENTED };
  const node = changes.get(ZnodePath.of(CONFIG_PATH));
  assert(node !== undefined, 'TREE-1: a reserved znode is missing');
  const text = reconfigure(change, { isAllowed: mayDo(request, node, Permission.WRITE, changes) });
  if (typeof text !== 'string') return text;
  const data = Buffer.from(text);
  changes.put(changed(node, { version: -1, dataLength: data.length }));
  return { type: OpCode.reconfig, path: CONFIG_PATH, data, version: -1 };
}
