import { describe, expect, it } from 'vitest';
import { JuteWriter, OpCode, type TxnBody, toEpoch, toSessionId, toXid, toZxid, txn } from 'zookeeper-protocol-ts';
import { EnsembleLines } from '../config/ensemble-lines.ts';
import type { Ensemble } from '../ensemble.ts';
import { Batch } from '../zab/batch.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import { whyNotWith } from './reconfiguration.ts';

function ensembleOf(text: string): Ensemble {
  const lines = new EnsembleLines();
  for (const line of text.split('\n')) lines.take(...(line.split('=') as [string, string]));
  const ensemble = lines.complete({ standaloneEnabled: false });
  if (ensemble === undefined) throw new Error('no ensemble');
  return ensemble;
}

const OWN = 'server.1=zk1:2888:3888\nserver.2=0.0.0.0:2888:3888\nserver.3=10.0.0.3:2888:3888:observer';
const own = ensembleOf(OWN);
const newLeader = (configuration: string): QuorumMessage => ({ kind: 'newLeader', epoch: toEpoch(1), configuration });

function proposalOf(body: TxnBody): QuorumMessage {
  const writer = new JuteWriter();
  const zxid = toZxid(0x1_0000_0010n);
  const header = { sessionId: toSessionId(16n), cxid: toXid(16), zxid, time: 16, type: body.type };
  txn.write(writer, { header, body, digest: undefined });
  return { kind: 'proposal', batch: Batch.of({ zxid, bytes: writer.take() }) };
}
const reconfigured = (text: string): QuorumMessage =>
  proposalOf({ type: OpCode.reconfig, path: '/zookeeper/config', data: Buffer.from(text), version: -1 });

describe('a server goes on with its leader', () => {
  it.each([
    ['the list is its own', OWN],
    [
      'hosts are written in another way',
      'server.1=10.0.0.1:2888:3888:participant;2181\nserver.2=zk2:2888:3888:participant\nserver.3=0.0.0.0:2888:3888:observer',
    ],
  ])('if %s', (_, text) => {
    expect(whyNotWith(newLeader(`${text}\nversion=100000000`), own)).toBeUndefined();
    expect(whyNotWith(reconfigured(`${text}\nversion=100000003`), own)).toBeUndefined();
  });

  it('whatever its list is, if nobody can reconfigure it', () => {
    expect(whyNotWith(newLeader('server.1=zk1:2888:3888\nversion=0'), own)).toBeUndefined();
    expect(whyNotWith(newLeader(''), own)).toBeUndefined();
  });

  it('whatever clients write', () => {
    expect(whyNotWith(proposalOf({ type: OpCode.setData, path: '/a', data: null, version: 16 }), own)).toBeUndefined();
  });
});

describe('a server leaves when the ensemble is another one than its own', () => {
  it.each([
    ['a member has gone', OWN.replace(/\n.*$/, '')],
    ['a member has come', `${OWN}\nserver.4=zk4:2888:3888`],
    ['one has another role', OWN.replace(':observer', '')],
    ['one has another port', OWN.replace('zk1:2888', 'zk1:2999')],
    ['one has another host', OWN.replace('zk1', 'zk9')],
    ['there are groups', `${OWN}\ngroup.1=1:2`],
    ['nobody can read it', 'server.1=?'],
  ])('%s', (_, text) => {
    for (const message of [newLeader(`${text}\nversion=100000003`), reconfigured(`${text}\nversion=100000003`)]) {
      expect(whyNotWith(message, own)).toMatch(/changed by a reconfiguration.*server\.1=/);
    }
  });
});
