/** A testing server gets back a former tree, however many writes are under way just then. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  CreateMode,
  JuteReader,
  JuteWriter,
  OPEN_ACL,
  OpCode,
  operations,
  READ_ACL,
  type TxnBody,
  toSessionId,
  toXid,
  toZxid,
} from 'zookeeper-protocol-ts';
import { Database } from '../../../server/src/database.ts';
import { OutstandingChanges } from '../../../server/src/request/outstanding-changes.ts';
import { preparedBody } from '../../../server/src/request/prepare.fixture.ts';
import { prepareTree, type SavedZnode, saveTree } from '../../../server/src/request/prepare-tree.ts';
import { isEphemeralOwner } from '../../../server/src/tree/owner.ts';

const sessionId = toSessionId(1n);
const rules = { extendedTypesEnabled: true, enforceQuota: true, reconfigEnabled: false };

const path = fc.constantFrom('/a', '/a/b', '/a/b/c', '/d', '/d/e', '/');
const data = fc.uint8Array({ minLength: 1, maxLength: 2 });
const write = fc.oneof(
  fc.record({
    type: fc.constant(OpCode.create),
    request: fc.record({
      path,
      data,
      acl: fc.constant(OPEN_ACL),
      flags: fc.constantFrom(CreateMode.PERSISTENT, CreateMode.PERSISTENT, CreateMode.EPHEMERAL),
    }),
  }),
  fc.record({ type: fc.constant(OpCode.delete), request: fc.record({ path, version: fc.constant(-1) }) }),
  fc.record({ type: fc.constant(OpCode.setData), request: fc.record({ path, data, version: fc.constant(-1) }) }),
  fc.record({
    type: fc.constant(OpCode.setACL),
    request: fc.record({ path, acl: fc.constantFrom(OPEN_ACL, READ_ACL), version: fc.constant(-1) }),
  }),
);
const writes = fc.array(write, { maxLength: 20 });
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

class Leader {
  readonly database = new Database();
  readonly #changes = new OutstandingChanges(this.database);
  readonly #waiting: { readonly zxid: number; readonly body: TxnBody; readonly mark: number }[] = [];
  #zxid = 0;

  write({ type, request }: Write): void {
    const writer = new JuteWriter();
    const { request: codec } = operations[nameOf(type)] as { request: { write(to: JuteWriter, value: unknown): void } };
    codec.write(writer, request);
    const body = new JuteReader(writer.take());
    const origin = { identities: [], isSuperuser: true };
    const { quotas } = this.database;
    const outlook = { changes: this.#changes, quotas, rules, txnBytesMax: 1e9, isOpen: () => true };
    this.#propose(preparedBody({ origin, sessionId, xid: toXid(1), type, body, arrivedAt: 0 }, outlook));
  }

  restore(znodes: readonly SavedZnode[]): void {
    this.#propose(prepareTree(znodes, this.database.tree, { changes: this.#changes }));
  }

  applyAllBut(count: number): void {
    for (const { zxid, body, mark } of this.#waiting.splice(0, this.#waiting.length - count)) {
      const header = { sessionId, cxid: toXid(1), zxid: toZxid(BigInt(zxid)), time: 0, type: body.type };
      this.database.apply({ header, body, digest: undefined });
      this.#changes.applied(mark);
    }
  }

  #propose(body: TxnBody): void {
    this.#zxid++;
    this.#waiting.push({ zxid: this.#zxid, body, mark: this.#changes.mark() });
  }
}

const nameOf = (type: Write['type']) =>
  (({ [OpCode.create]: 'create', [OpCode.delete]: 'delete', [OpCode.setData]: 'setData' }) as const)[type as 1] ??
  'setACL';

/** What must be the same again: all but ephemerals, and when a znode was made. */
const contentsOf = (znodes: readonly SavedZnode[]) =>
  new Map(
    znodes
      .filter(({ owner }) => !isEphemeralOwner(owner))
      .map(({ path: at, data: bytes, acl, version, aversion }) => [
        at,
        { data: bytes && Buffer.from(bytes).toString('hex'), acl, version, aversion },
      ]),
  );

it('gives back the persistent znodes, and keeps exactly those ephemerals that are still there', () => {
  let kept = 0;
  fc.assert(
    fc.property(writes, writes, fc.nat(20), writes, (before, since, underWay, afterwards) => {
      const leader = new Leader();
      for (const one of before) leader.write(one);
      leader.applyAllBut(0);
      const saved = saveTree(leader.database.tree);
      for (const one of since) leader.write(one);
      leader.applyAllBut(Math.min(underWay, since.length));
      const { tree } = leader.database;
      leader.restore(saved);
      // All but the restore.
      leader.applyAllBut(1);
      const stillThere = saved.filter(({ path: at, owner, czxid }) => {
        const node = tree.find(at);
        return isEphemeralOwner(owner) && node !== undefined && tree.czxid(node) === czxid;
      });
      leader.applyAllBut(0);
      const restored = saveTree(tree);
      expect(contentsOf(restored)).toEqual(contentsOf(saved));
      const ephemerals = restored.filter(({ owner }) => isEphemeralOwner(owner)).map(({ path: at }) => at);
      expect(ephemerals).toEqual(stillThere.map(({ path: at }) => at));
      kept += ephemerals.length;
      tree.assertConsistent();
      // What is asked for next is checked against the tree as it is then.
      for (const one of afterwards) leader.write(one);
      leader.applyAllBut(0);
      tree.assertConsistent();
    }),
    { numRuns: 800 },
  );
  expect(kept).toBeGreaterThan(20);
});
