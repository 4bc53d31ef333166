/**
 * The client's side of `operations`: it writes requests and reads replies. A program that uses only this table can be
 * bundled without the server's side of the codecs.
 */
import { nothing, type Read, type Write } from './codec.ts';
import { OpCode } from './op-code.ts';
import { readErrorResponse, writeAddWatchRequest } from './operations/add-watch.ts';
import { saslToken, writeAuthPacket } from './operations/auth.ts';
import { readGetAllChildrenNumberResponse } from './operations/children-number.ts';
import { readCreate2Response, writeCreateRequest, writeCreateTtlRequest } from './operations/create.ts';
import { readStatResponse } from './operations/exists.ts';
import { readGetAclResponse } from './operations/get-acl.ts';
import { readGetChildren2Response } from './operations/get-children.ts';
import { readGetDataResponse } from './operations/get-data.ts';
import { readGetEphemeralsResponse, writeGetEphemeralsRequest } from './operations/get-ephemerals.ts';
import { readMultiResponse, writeMultiRequest } from './operations/multi.ts';
import { pathRequest, writeVersionedPathRequest, writeWatchablePathRequest } from './operations/path-request.ts';
import { writeReconfigRequest } from './operations/reconfig.ts';
import { writeWatchesRequest } from './operations/remove-watches.ts';
import { writeSetAclRequest } from './operations/set-acl.ts';
import { writeSetDataRequest } from './operations/set-data.ts';
import { writeSetWatches2Request, writeSetWatchesRequest } from './operations/set-watches.ts';
import { readWhoAmIResponse } from './operations/who-am-i.ts';
import type { OperationKind } from './operations.ts';

/** What a client needs of an `Operation`. */
export interface ClientOperation<Request, Response> {
  readonly opCode: OpCode;
  readonly kind: OperationKind;
  readonly writeRequest: Write<Request>;
  readonly readResponse: Read<Response>;
}

const ofKind =
  (kind: OperationKind) =>
  <Request, Response>(
    opCode: OpCode,
    writeRequest: Write<Request>,
    readResponse: Read<Response>,
  ): ClientOperation<Request, Response> => ({ opCode, kind, writeRequest, readResponse });

const read = ofKind('read');
const write = ofKind('write');
const local = ofKind('local');

/** The operations that our client sends with a body or a reply body, by their names in the protocol. */
export const clientOperations = {
  create: write(OpCode.create, writeCreateRequest, pathRequest.read),
  create2: write(OpCode.create2, writeCreateRequest, readCreate2Response),
  createContainer: write(OpCode.createContainer, writeCreateRequest, readCreate2Response),
  createTTL: write(OpCode.createTTL, writeCreateTtlRequest, readCreate2Response),
  delete: write(OpCode.delete, writeVersionedPathRequest, nothing.read),
  exists: read(OpCode.exists, writeWatchablePathRequest, readStatResponse),
  getData: read(OpCode.getData, writeWatchablePathRequest, readGetDataResponse),
  setData: write(OpCode.setData, writeSetDataRequest, readStatResponse),
  getACL: read(OpCode.getACL, pathRequest.write, readGetAclResponse),
  setACL: write(OpCode.setACL, writeSetAclRequest, readStatResponse),
  getChildren2: read(OpCode.getChildren2, writeWatchablePathRequest, readGetChildren2Response),
  sync: ofKind('sync')(OpCode.sync, pathRequest.write, pathRequest.read),
  multi: write(OpCode.multi, writeMultiRequest, readMultiResponse),
  multiRead: read(OpCode.multiRead, writeMultiRequest, readMultiResponse),
  reconfig: write(OpCode.reconfig, writeReconfigRequest, readGetDataResponse),
  removeWatches: local(OpCode.removeWatches, writeWatchesRequest, nothing.read),
  auth: local(OpCode.auth, writeAuthPacket, nothing.read),
  setWatches: local(OpCode.setWatches, writeSetWatchesRequest, nothing.read),
  setWatches2: local(OpCode.setWatches2, writeSetWatches2Request, nothing.read),
  sasl: local(OpCode.sasl, saslToken.write, saslToken.read),
  getEphemerals: read(OpCode.getEphemerals, writeGetEphemeralsRequest, readGetEphemeralsResponse),
  getAllChildrenNumber: read(OpCode.getAllChildrenNumber, pathRequest.write, readGetAllChildrenNumberResponse),
  addWatch: local(OpCode.addWatch, writeAddWatchRequest, readErrorResponse),
  whoAmI: local(OpCode.whoAmI, nothing.write, readWhoAmIResponse),
} as const;
