/** Agreement on a machine: learners that take long for the history, and learners that go. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { JuteWriter, QuorumPacketType, toEpoch, toZxid } from 'zookeeper-protocol-ts';
import type { FakeStream } from '../connection/fake-network.fixture.ts';
import { variedDatabase } from '../storage/snapshot.fixture.ts';
import { snapshotContents } from '../storage/snapshot-contents.ts';
import { Batch } from '../zab/batch.ts';
import {
  accepted,
  infoOf,
  leading,
  ONE,
  proposalAt,
  type Stage,
  TICK_MS,
  TWO,
  typesIn,
  wire,
} from './quorum-driver.fixture.ts';
import { SNAPSHOT_SIGNATURE } from './snapshot-stream.ts';

const { ACK, NEWLEADER } = QuorumPacketType;
const MIB = 1024 * 1024;
/** A learner may be silent for 10 ticks (`initLimit`), and a follower for 5. */
const PAUSE_MS = 4 * TICK_MS;
const PAUSES = 5;

/** It leads, and has delivered a transaction. */
function leadingWithHistory() {
  const { stage, follower } = leading();
  const proposal = proposalAt(1);
  stage.agreement.step({ kind: 'propose', batch: Batch.of(proposal) });
  stage.flush();
  follower.receive(wire({ kind: 'ack', zxid: proposal.zxid }));
  stage.flush();
  return { stage, follower };
}

/** A learner comes whose history is of an epoch that nobody else knows, so that it needs a snapshot; it reads nothing yet. */
function behind(stage: Stage): FakeStream {
  const learner = stage.learner(infoOf(ONE));
  stage.flush();
  learner.isStuck = true;
  learner.queuedBytes = MIB;
  learner.receive(wire({ kind: 'ackEpoch', lastZxid: toZxid(1n), currentEpoch: toEpoch(0) }));
  stage.flush();
  return learner;
}

/** What a leader sends of a database at zxid 9, in slices. */
function* snapshotSlices(): Generator<Uint8Array> {
  yield wire({ kind: 'snap', zxid: toZxid(9n) });
  yield* snapshotContents(variedDatabase(), 64);
  const writer = new JuteWriter();
  writer.writeString(SNAPSHOT_SIGNATURE);
  yield writer.take();
}

describe('a learner that takes longer than initLimit for the history', () => {
  it('is kept by its leader as long as it takes some', () => {
    const { stage, follower } = leadingWithHistory();
    const learner = behind(stage);
    for (let i = 0; i < PAUSES; i++) {
      stage.clock.at += PAUSE_MS;
      learner.drain();
      // The next slice waits again.
      learner.queuedBytes = MIB;
      follower.receive(wire({ kind: 'pong', zxid: toZxid(0n), touched: [] }));
      stage.agreement.wake(stage.clock.at);
      stage.flush();
    }
    expect(learner.end).toBeUndefined();
    learner.isStuck = false;
    learner.drain();
    stage.flush();
    const sent = learner.take();
    const signatureEnd = sent.indexOf(SNAPSHOT_SIGNATURE) + SNAPSHOT_SIGNATURE.length;
    expect(typesIn(sent.subarray(signatureEnd))).toEqual([NEWLEADER]);
  });

  it('stays with its leader as long as some of it comes', () => {
    const { stage, leader } = accepted();
    for (const slice of snapshotSlices()) {
      stage.clock.at += PAUSE_MS;
      leader.receive(slice);
      stage.agreement.wake(stage.clock.at);
    }
    stage.flush();
    expect(stage.clock.at).toBeGreaterThan(10 * TICK_MS);
    expect(stage.history.database.lastZxid).toBe(9n);
    leader.receive(wire({ kind: 'newLeader', epoch: toEpoch(1), configuration: '' }));
    stage.flush();
    expect(typesIn(leader.take())).toEqual([ACK]);
  });
});

it('a learner whose leader goes while its epoch is written votes when that is durable', () => {
  const { stage, leader, votes } = accepted();
  leader.receive(Buffer.concat([...snapshotSlices()]));
  stage.flush();
  leader.receive(wire({ kind: 'newLeader', epoch: toEpoch(1), configuration: '' }));
  leader.finish();
  stage.agreement.flush();
  expect(votes.map((stream) => stream.take().length)).toEqual([0, 0]);
  stage.flush();
  for (const stream of votes) expect(stream.take().length).toBeGreaterThan(0);
  expect(Buffer.from(stage.disk.bytesOf('currentEpoch')).toString()).toBe('1');
});

describe('a learner that has gone', () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;

  it('leaves nothing in the memory of its leader', async () => {
    const { stage } = leadingWithHistory();
    const left: [what: string, WeakRef<object>][] = [];
    const { history } = stage;
    const feed = history.feed.bind(history);
    history.feed = () => {
      const made = feed();
      left.push(['feed', new WeakRef(made)]);
      return made;
    };
    const comeAndGo = (learner: FakeStream): void => {
      if (learner.handler !== undefined) left.push(['stream', new WeakRef(learner.handler)]);
      learner.finish();
      stage.flush();
    };
    comeAndGo(behind(stage));
    comeAndGo(stage.learner(infoOf(ONE)));
    comeAndGo(stage.learner());
    expect(left.map(([what]) => what)).toEqual(['feed', 'stream', 'stream', 'stream']);
    await nextTurn();
    collectGarbage();
    expect(left.filter(([, reference]) => reference.deref() !== undefined)).toEqual([]);
    const { learners = [] } = stage.agreement.view()?.reign ?? {};
    expect([...learners].map(({ id }) => id)).toEqual([TWO]);
  });
});
