import { type Acl, type JuteReader, type MultiOperation, OpCode } from 'zookeeper-protocol-ts';
import { ByteRange } from '../byte-range.ts';
import { readAcl } from '../tree/acl-codec.ts';
import { ZnodePath } from '../tree/znode-path.ts';

/** The fields of a create, setData or delete. Path and data stay in the received bytes. */
export class WriteFields {
  readonly path: ZnodePath;
  data = new ByteRange();
  acl: readonly Acl[] | null = null;
  flags = 0;
  version = 0;
  /** Set exactly for createTTL. */
  ttlMs: number | undefined;

  private constructor(path: ZnodePath) {
    this.path = path;
  }

  /** @throws MarshallingError */
  static read(type: number, body: JuteReader): WriteFields {
    const fields = new WriteFields(new ZnodePath().read(body));
    if (type !== OpCode.delete) fields.data.read(body);
    if (type === OpCode.delete || type === OpCode.setData) fields.version = body.readInt();
    else {
      fields.acl = readAcl(body);
      fields.flags = body.readInt();
      if (type === OpCode.createTTL) fields.ttlMs = body.readLongAsNumber();
    }
    return fields;
  }

  static ofPart({ request }: MultiOperation): WriteFields {
    const fields = new WriteFields(ZnodePath.of(request.path));
    if ('data' in request) fields.data = ByteRange.of(request.data);
    if ('version' in request) fields.version = request.version;
    if ('acl' in request) fields.acl = request.acl;
    if ('flags' in request) fields.flags = request.flags;
    if ('ttlMs' in request) fields.ttlMs = request.ttlMs;
    return fields;
  }
}
