/** The rules that only an Apache leader or a rare crash can exercise. The simulator covers the others. */

import { describe, expect, it } from 'vitest';
import { JuteWriter, toEpoch } from 'zookeeper-protocol-ts';
import type { Ensemble } from './ensemble.ts';
import { Membership } from './membership.ts';
import type { Input } from './peer/contract.ts';
import { parseEnsemble } from './quorum/membership/ensemble-text.ts';
import { QuorumPeer } from './quorum-peer.ts';
import { Batch } from './zab/batch.ts';
import { type QuorumMessage, writeMessage } from './zab/messages.ts';
import { ensembleOf, kindsOf, link, server, TIMING, zxid } from './zab/zab.fixture.ts';

const listOf = (ids: number[], counter: number): Ensemble =>
  (parseEnsemble(ids.map((id) => `server.${id}=s${id}:1:2`).join('\n')) ?? ensembleOf(0)).withVersion(zxid(1, counter));
const FIRST = listOf([1, 2, 3], 0);
const NEXT = listOf([1, 2], 1);
/** A transaction is just the text of a list here. */
const reader = {
  ofText: parseEnsemble,
  ofBatch: (batch: Batch) => [...batch].flatMap(({ bytes }) => parseEnsemble(Buffer.from(bytes).toString()) ?? []),
};
const newMembership = () => new Membership({ self: server(1), ensemble: FIRST, reader });

it('of two changes in a recovered history, the first is committed', () => {
  const membership = newMembership();
  membership.onRecovered([NEXT, listOf([4], 2)]);
  expect([membership.committed.voters, membership.proposed?.voters]).toEqual([[1, 2], [4]]);
});

it('a list in NEWLEADER waits for its commit', () => {
  const membership = newMembership();
  membership.onLogged(Batch.of({ zxid: NEXT.version, bytes: Buffer.from(NEXT.text) }));
  membership.onEstablished(NEXT.text, zxid(1, 0));
  expect(membership.committed).toBe(FIRST);
});

it('an observer follows a proposed voter that needs its vote', () => {
  const ensemble = ensembleOf(1, 1);
  const membership = new Membership({ self: server(2), ensemble, reader });
  for (const from of [1, 3]) membership.onNotified(server(from), ensemble.text, listOf([1, 2, 3], 1).text);
  expect(membership.isFollowerOf(server(3))).toBe(true);
});

it('COMMITANDACTIVATE has the bytes that Apache ZooKeeper sends', () => {
  const writer = new JuteWriter();
  writeMessage(writer, { kind: 'commit', zxid: zxid(1, 2), designated: server(3) });
  expect(Buffer.from(writer.take()).toString('hex')).toBe('000000090000000100000002000000080000000000000003ffffffff');
});

describe('when an Apache leader leaves', () => {
  const epoch = toEpoch(1);
  const vote = {
    leader: server(3),
    zxid: zxid(1, 0),
    peerEpoch: epoch,
    round: 1,
    version: 2,
    configuration: FIRST.text,
  };

  /** Server 1 follows server 3, and has logged its removal. */
  function follower() {
    const membership = newMembership();
    const epochs = { accepted: epoch, current: epoch };
    const peer = new QuorumPeer({
      self: server(1),
      membership,
      lastZxid: zxid(1, 0),
      commitLogCount: 5,
      epochs,
      timing: TIMING,
    });
    const step = (input: Input) => peer.step(input, 0);
    const hear = (message: QuorumMessage, from = 1) => step({ kind: 'message', link: link(from), message });
    const saved = () => step({ kind: 'membershipSaved', committed: membership.committed });
    peer.start(0);
    saved();
    step({ kind: 'notification', from: server(2), notification: { ...vote, state: 'FOLLOWING' } });
    step({ kind: 'notification', from: server(3), notification: { ...vote, state: 'LEADING' } });
    step({ kind: 'linkOpened', link: link(1) });
    hear({ kind: 'leaderInfo', epoch });
    hear({ kind: 'diff', zxid: zxid(1, 0) });
    hear({ kind: 'newLeader', epoch, configuration: FIRST.text });
    step({ kind: 'epochSaved', which: 'current', epoch });
    hear({ kind: 'upToDate' });
    hear({ kind: 'proposal', batch: Batch.of({ zxid: zxid(1, 1), bytes: Buffer.from(NEXT.text) }) });
    step({ kind: 'synced', zxid: zxid(1, 1) });
    const handOver = (to: number) => {
      hear({ kind: 'commit', zxid: zxid(1, 1), designated: server(to) });
      return saved();
    };
    return { step, hear, handOver };
  }

  it('a follower dials the designated leader without an election', () => {
    expect(follower().handOver(2)).toMatchObject([{ kind: 'dial', leader: 2 }]);
  });

  it('the designated leader counts a follower that came before the commit', () => {
    const { hear, handOver } = follower();
    hear({ kind: 'learnerInfo', learner: server(2), isVoter: true, acceptedEpoch: epoch }, 9);
    expect(handOver(1)).toEqual([{ kind: 'saveEpoch', which: 'accepted', epoch: 2 }]);
  });

  // Guards against ZOOKEEPER-2746: a designated leader waits for followers that hold an election.
  it('the designated leader gives way to an election if a voter asks for one', () => {
    const { step, handOver } = follower();
    handOver(1);
    const notification = { ...vote, leader: server(2), state: 'LOOKING' } as const;
    expect(kindsOf(step({ kind: 'notification', from: server(2), notification }))).toContain('roleChanged');
  });
});
