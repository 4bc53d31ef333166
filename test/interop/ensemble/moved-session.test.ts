/** A session uses the same xid on two servers of a mixed ensemble. Each write gets its own answer, or none. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { ErrorCode, OPEN_ACL, OpCode, operations } from 'zookeeper-protocol-ts';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { connectThrough, SESSION_MS } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/moved-session is skipped: ${missing}`);

const setOf = (path: string, text: string) => ({ path, data: Buffer.from(text), version: 0 });

describe.skipIf(missing !== undefined)("a learner of ours under Apache's leader", () => {
  it('tells the writes of two connections apart, and closes the one that the session has left', async () => {
    // Two voters: while the follower is paused, nothing commits.
    await using ensemble = await EnsembleOfProcesses.start({
      runners: [ours, java, ours],
      observers: [3],
      settings: settingsWith('tickTime=2000'),
    });
    const [follower, leader, observer] = [ensemble.member(1), ensemble.member(2), ensemble.member(3)];
    expect(await leader.mode()).toBe('leader');
    await using judge = await connectThrough(leader.connectString);
    const open = async (port: number, session = {}) => {
      const opened = await RawConnection.withSession(port, { ...session, timeoutMs: SESSION_MS });
      const { sessionId, password } = opened.session;
      return { connection: opened.connection, session: { sessionId, password } };
    };
    const create = { path: '/register', data: null, acl: OPEN_ACL, flags: 0 };

    // The old write commits after the session has moved.
    const first = await open(leader.clientPort);
    await first.connection.call(operations.create, create);
    follower.pause();
    void first.connection.call(operations.setData, setOf('/register', 'first'), { xid: 7 });
    await sleep(300);
    const second = await open(observer.clientPort, first.session);
    const refused = second.connection.call(operations.setData, setOf('/register', 'second'), { xid: 7 });
    await sleep(300);
    follower.resume();
    expect((await refused).err).toBe(ErrorCode.BAD_VERSION);

    // The old write reaches the leader late, and is refused before the new one commits.
    for (const [path, isMulti] of [
      ['/single', false],
      ['/multi', true],
    ] as const) {
      await judge.create(path);
      const old = await open(follower.clientPort, first.session);
      const present = await open(observer.clientPort, first.session);
      const request = setOf(path, 'late');
      const late = isMulti
        ? old.connection.call(operations.multi, [{ type: OpCode.setData, request }], { xid: 1 })
        : old.connection.call(operations.setData, request, { xid: 1 });
      const answer = present.connection.call(operations.setData, setOf(path, 'present'), { xid: 1 });
      await expect(late).rejects.toThrow('the connection was closed');
      expect((await answer).err).toBe(ErrorCode.OK);
      expect(String((await judge.getData(path)).data)).toBe('present');
      present.connection.destroy();
    }
    first.connection.destroy();
  });
});
