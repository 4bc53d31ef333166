import { expect, it } from 'vitest';
import { ErrorCode, EventType, OPEN_ACL, OpCode, READ_ACL, type Txn, type TxnBody } from 'zookeeper-protocol-ts';
import { ApplyReport } from './apply-report.ts';
import { Database } from './database.ts';
import { TxnRecord } from './txn-record.ts';

const create = (path: string, acl = READ_ACL): TxnBody => ({
  type: OpCode.create,
  path,
  data: Buffer.from('abc'),
  acl,
  ephemeral: false,
  parentCversion: -1,
});
const SET: TxnBody = { type: OpCode.setData, path: '/a', data: Buffer.from('ab'), version: 1 };
const DELETE: TxnBody = { type: OpCode.delete, path: '/a' };

/** One report serves all transactions, as in a server. */
function reporting() {
  const database = new Database();
  const traffic: string[] = [];
  const report = new ApplyReport({ recordAt: (path, bytes) => traffic.push(`${path} ${bytes}`) });
  const apply = (body: TxnBody) => {
    const header = { sessionId: 1n, cxid: 1, zxid: database.lastZxid + 1n, time: 0, type: body.type };
    const txn = { header, body } as Txn;
    database.applyRecord(TxnRecord.of(txn), report);
    return report.toApplied(txn);
  };
  return { tree: database.tree, report, traffic, apply };
}

it('reports the changes of each transaction, with the ACLs of that moment', () => {
  const applied = [create('/a'), SET, DELETE, SET].map(reporting().apply);
  expect(applied.map(({ changes }) => changes)).toEqual([
    [{ type: EventType.NodeCreated, path: '/a', acl: READ_ACL, parentAcl: OPEN_ACL }],
    [{ type: EventType.NodeDataChanged, path: '/a', acl: READ_ACL }],
    [{ type: EventType.NodeDeleted, path: '/a', acl: READ_ACL, parentAcl: OPEN_ACL }],
    [],
  ]);
  expect(applied[3]).toMatchObject({ error: ErrorCode.NO_NODE, node: undefined, results: undefined });
});

it('adds the ACL of the limited znode to a change of its quota', () => {
  const { apply } = reporting();
  apply(create('/a'));
  apply(create('/zookeeper/quota/a', OPEN_ACL));
  expect(apply(create('/zookeeper/quota/a/zookeeper_limits', OPEN_ACL)).changes[0]?.quotaAcl).toEqual(READ_ACL);
});

it('reports the znode and the traffic without allocating when nobody wants changes', () => {
  const { tree, report, traffic, apply } = reporting();
  const { changes, results } = report;
  report.wantsChanges = false;
  for (const body of [create('/a'), SET, DELETE]) expect(apply(body).node).toBe(tree.find('/a'));
  expect(traffic).toEqual(['/a 3', '/a 2', '/a 0']);
  expect(report.changes).toBe(changes);
  expect(report.results).toBe(results);
  expect(changes).toEqual([]);
});

it('reports the Stat after each part of a multi', () => {
  const { apply } = reporting();
  apply({ type: OpCode.multi, txns: [create('/b')] });
  expect(apply({ type: OpCode.multi, txns: [create('/a'), SET, DELETE] }).results).toMatchObject([
    { body: create('/a'), error: 0, stat: { version: 0, dataLength: 3 } },
    { body: SET, error: 0, stat: { version: 1, dataLength: 2 } },
    { body: DELETE, error: 0, stat: undefined },
  ]);
});
