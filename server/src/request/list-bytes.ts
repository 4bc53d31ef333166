import { MarshallingError, OpCode } from 'zookeeper-protocol-ts';
import { copyOf } from '../byte-range.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import type { Request } from './request.ts';

/** The approximate size of a child's name or an ACL entry in a reply. */
const ELEMENT_BYTES = 32;

/** Estimates the reply to a read of children or of an ACL, without executing it. 0 for other requests. */
export function listBytesOf({ type, body }: Request, tree: DataTree): number {
  if (type !== OpCode.getChildren && type !== OpCode.getChildren2 && type !== OpCode.getACL) return 0;
  try {
    const node = tree.findAt(new ZnodePath().read(copyOf(body)));
    if (node === undefined) return 0;
    return ELEMENT_BYTES * (type === OpCode.getACL ? tree.aclOf(node).length : tree.numChildren(node));
  } catch (error) {
    // The read itself reports that.
    if (error instanceof MarshallingError) return 0;
    throw error;
  }
}
