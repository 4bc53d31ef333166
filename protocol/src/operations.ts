import { type Codec, nothing } from './codec.ts';
import { OpCode } from './op-code.ts';
import { addWatchRequest, errorResponse } from './operations/add-watch.ts';
import { authPacket, saslToken } from './operations/auth.ts';
import { checkVersionRequest } from './operations/check.ts';
import { getAllChildrenNumberRequest, getAllChildrenNumberResponse } from './operations/children-number.ts';
import { create2Response, createRequest, createResponse, createTtlRequest } from './operations/create.ts';
import { deleteRequest } from './operations/delete.ts';
import { existsRequest, statResponse } from './operations/exists.ts';
import { getAclRequest, getAclResponse } from './operations/get-acl.ts';
import { getChildren2Response, getChildrenRequest, getChildrenResponse } from './operations/get-children.ts';
import { getDataRequest, getDataResponse } from './operations/get-data.ts';
import { getEphemeralsRequest, getEphemeralsResponse } from './operations/get-ephemerals.ts';
import { multiRequest, multiResponse } from './operations/multi.ts';
import { reconfigRequest } from './operations/reconfig.ts';
import { watchesRequest } from './operations/remove-watches.ts';
import { setAclRequest } from './operations/set-acl.ts';
import { setDataRequest } from './operations/set-data.ts';
import { setWatches2Request, setWatchesRequest } from './operations/set-watches.ts';
import { syncRequest, syncResponse } from './operations/sync.ts';
import { whoAmIResponse } from './operations/who-am-i.ts';

/**
 * What an operation does to a server. A `write` becomes a transaction. A `read` is answered from the replicated state.
 * A `sync` waits for the writes before it. A `local` one concerns only the connection or its session on this server.
 */
export type OperationKind = 'read' | 'write' | 'sync' | 'local';

/** An operation of the client protocol: the codecs of its request body and its reply body. */
export interface Operation<Request, Response> {
  readonly opCode: OpCode;
  readonly kind: OperationKind;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  /** Its name in the output of `cons`, if it has one. */
  readonly shortName?: string | undefined;
}

const operation = <Request, Response>(
  opCode: OpCode,
  kind: OperationKind,
  request: Codec<Request>,
  response: Codec<Response>,
  shortName?: string,
): Operation<Request, Response> => ({ opCode, kind, request, response, shortName });

/** Every operation that a client can ask for, by its name in the protocol. */
export const operations = {
  create: operation(OpCode.create, 'write', createRequest, createResponse, 'CREA'),
  create2: operation(OpCode.create2, 'write', createRequest, create2Response, 'CREA'),
  createContainer: operation(OpCode.createContainer, 'write', createRequest, create2Response, 'CREA'),
  createTTL: operation(OpCode.createTTL, 'write', createTtlRequest, create2Response, 'CREA'),
  delete: operation(OpCode.delete, 'write', deleteRequest, nothing, 'DELE'),
  exists: operation(OpCode.exists, 'read', existsRequest, statResponse, 'EXIS'),
  getData: operation(OpCode.getData, 'read', getDataRequest, getDataResponse, 'GETD'),
  setData: operation(OpCode.setData, 'write', setDataRequest, statResponse, 'SETD'),
  getACL: operation(OpCode.getACL, 'read', getAclRequest, getAclResponse, 'GETA'),
  setACL: operation(OpCode.setACL, 'write', setAclRequest, statResponse, 'SETA'),
  getChildren: operation(OpCode.getChildren, 'read', getChildrenRequest, getChildrenResponse, 'GETC'),
  getChildren2: operation(OpCode.getChildren2, 'read', getChildrenRequest, getChildren2Response, 'GETC'),
  sync: operation(OpCode.sync, 'sync', syncRequest, syncResponse, 'SYNC'),
  ping: operation(OpCode.ping, 'local', nothing, nothing, 'PING'),
  check: operation(OpCode.check, 'write', checkVersionRequest, nothing, 'CHEC'),
  multi: operation(OpCode.multi, 'write', multiRequest, multiResponse, 'MULT'),
  multiRead: operation(OpCode.multiRead, 'read', multiRequest, multiResponse, 'MLTR'),
  reconfig: operation(OpCode.reconfig, 'write', reconfigRequest, getDataResponse, 'RECO'),
  checkWatches: operation(OpCode.checkWatches, 'local', watchesRequest, nothing, 'CHKW'),
  removeWatches: operation(OpCode.removeWatches, 'local', watchesRequest, nothing, 'REMW'),
  auth: operation(OpCode.auth, 'local', authPacket, nothing),
  setWatches: operation(OpCode.setWatches, 'local', setWatchesRequest, nothing, 'SETW'),
  setWatches2: operation(OpCode.setWatches2, 'local', setWatches2Request, nothing, 'STW2'),
  sasl: operation(OpCode.sasl, 'local', saslToken, saslToken),
  getEphemerals: operation(OpCode.getEphemerals, 'read', getEphemeralsRequest, getEphemeralsResponse, 'GETE'),
  getAllChildrenNumber: operation(
    OpCode.getAllChildrenNumber,
    'read',
    getAllChildrenNumberRequest,
    getAllChildrenNumberResponse,
    'GETACN',
  ),
  addWatch: operation(OpCode.addWatch, 'local', addWatchRequest, errorResponse, 'ADDW'),
  whoAmI: operation(OpCode.whoAmI, 'local', nothing, whoAmIResponse, 'HOMI'),
  closeSession: operation(OpCode.closeSession, 'write', nothing, nothing, 'CLOS'),
} as const;

type AnyOperation = (typeof operations)[keyof typeof operations];

const BY_OP_CODE = new Map<number, AnyOperation>(Object.values(operations).map((each) => [each.opCode, each]));

/** The operation with this code; undefined if clients have none. */
export const operationOf = (opCode: number): AnyOperation | undefined => BY_OP_CODE.get(opCode);

/**
 * How a server handles a request. Undefined for an unknown code, and for `check`, which is valid only inside a multi.
 */
export const requestKindOf = (opCode: number): OperationKind | undefined =>
  opCode === OpCode.check ? undefined : BY_OP_CODE.get(opCode)?.kind;
