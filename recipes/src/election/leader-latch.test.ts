import { describe, expect, it } from 'vitest';
import { ClientClosedError, NoAuthError, NoNodeError } from 'zookeeper-client-ts';
import { afterMicrotasks, type FakeClient, FakeServers, settle } from '../fake-client.fixture.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import type { OwnershipLostError } from '../ownership/ownership.ts';
import { LeaderLatch, type LeaderLatchOptions } from './leader-latch.ts';

const PATH = '/master';

function latchOf(client: FakeClient, options: LeaderLatchOptions = {}) {
  const latch = new LeaderLatch(client.framework, PATH, options);
  const events: string[] = [];
  latch.on('leader', () => events.push('leader'));
  latch.on('notLeader', ({ signal }) => events.push(`notLeader ${(signal.reason as OwnershipLostError).reason}`));
  latch.on('error', (error) => events.push(`error ${(error as Error).name}`));
  return { client, latch, events };
}

describe('LeaderLatch', () => {
  it('leads when first in line; the next one leads when it closes', async () => {
    const servers = new FakeServers();
    const a = latchOf(servers.newClient().start(), { id: 'a' });
    const b = latchOf(servers.newClient().start(), { id: 'b' });
    const leadership = await a.latch.start().leadership();
    b.latch.start();
    await settle();
    expect([a.latch.hasLeadership, b.latch.hasLeadership]).toEqual([true, false]);
    expect(leadership.id).toBe('a');
    await a.latch.close();
    await settle();
    expect([a.latch.hasLeadership, b.latch.hasLeadership]).toEqual([false, true]);
    expect(leadership.signal.reason).toMatchObject({ reason: 'RELEASED' });
    expect(b.events).toEqual(['leader']);
  });

  it('tells all participants in order, and who leads', async () => {
    const servers = new FakeServers();
    const latches = ['a', 'b', ''].map((id) => latchOf(servers.newClient().start(), { id }).latch);
    for (const latch of latches) {
      latch.start();
      await settle();
    }
    expect(await latches[1]?.getParticipants()).toEqual([
      { id: 'a', isLeader: true },
      { id: 'b', isLeader: false },
      { id: '', isLeader: false },
    ]);
    expect(await latches[2]?.getLeader()).toEqual({ id: 'a', isLeader: true });
  });

  // Guards against CURATOR-358: getLeader throws when the leader vanishes while it is read.
  it('leaves out participants that vanish while they are read', async () => {
    const servers = new FakeServers();
    const a = latchOf(servers.newClient().start(), { id: 'a' });
    const b = latchOf(servers.newClient().start(), { id: 'b' });
    await a.latch.start().leadership();
    b.latch.start();
    await settle();
    const reader = servers.newClient().start();
    reader.onAnswer = (operation) => {
      if (operation === 'getChildren') servers.expire(a.client.sessionId);
    };
    expect(await latchOf(reader).latch.getLeader()).toEqual({ id: 'b', isLeader: true });
  });

  it('tells its status in plain values', async () => {
    const servers = new FakeServers();
    const { client, latch } = latchOf(servers.newClient().start(), { id: 'a' });
    const waiting = { path: PATH, id: 'a', isLeading: false, isPaused: false, isConnected: true };
    expect(JSON.parse(JSON.stringify(latch.status))).toEqual({ ...waiting, state: 'LATENT' });
    const { token } = await latch.start().leadership();
    expect(JSON.parse(JSON.stringify(latch.status))).toEqual({
      ...{ ...waiting, state: 'STARTED', isLeading: true },
      since: new Date(servers.clock.wallTime()).toISOString(),
      token: String(token),
    });
    client.enter('SUSPENDED');
    expect(latch.status).toEqual({
      ...{ ...waiting, state: 'STARTED', isConnected: false },
      ...{ since: undefined, token: undefined },
    });
  });

  describe('that is paused', () => {
    it('gives up leading, stands in no line, and joins it again when it is resumed', async () => {
      const servers = new FakeServers();
      const a = latchOf(servers.newClient().start(), { id: 'a' });
      const b = latchOf(servers.newClient().start(), { id: 'b' });
      await a.latch.start().leadership();
      b.latch.start();
      await a.latch.pause();
      await settle();
      expect([a.events, b.latch.hasLeadership]).toEqual([['leader', 'notLeader RELEASED'], true]);
      expect(await b.latch.getParticipants()).toHaveLength(1);
      expect(a.latch.status).toMatchObject({ isPaused: true, isLeading: false, state: 'STARTED' });
      a.latch.resume();
      await settle();
      expect((await b.latch.getParticipants()).map(({ id }) => id)).toEqual(['b', 'a']);
      await b.latch.close();
      expect((await a.latch.leadership()).isHeld()).toBe(true);
    });

    it('leaves the line also while it waits, and those who wait for it go on waiting', async () => {
      const servers = new FakeServers();
      const a = latchOf(servers.newClient().start());
      const b = latchOf(servers.newClient().start());
      await a.latch.start().leadership();
      const leadership = b.latch.start().leadership();
      await settle();
      await b.latch.pause();
      expect(await a.latch.getParticipants()).toHaveLength(1);
      await a.latch.close();
      await settle();
      expect(b.latch.hasLeadership).toBe(false);
      b.latch.resume();
      expect((await leadership).isHeld()).toBe(true);
      expect(b.events).toEqual(['leader']);
    });

    it('before its start begins when it is resumed', async () => {
      const { latch, events } = latchOf(new FakeServers().newClient().start());
      await latch.pause();
      latch.start();
      await settle();
      expect(events).toEqual([]);
      latch.resume();
      await latch.leadership();
      expect(events).toEqual(['leader']);
    });

    it('closes, by itself or with its client', async () => {
      const a = latchOf(new FakeServers().newClient().start());
      const b = latchOf(new FakeServers().newClient().start());
      for (const { latch } of [a, b]) {
        latch.start();
        await latch.pause();
      }
      await a.latch.close();
      b.client.close();
      await settle();
      expect([a.latch.state, b.latch.state]).toEqual(['CLOSED', 'CLOSED']);
      await expect(b.latch.leadership()).rejects.toThrow(ClientClosedError);
      await b.latch.pause();
      b.latch.resume();
      expect(b.latch.status.isPaused).toBe(false);
    });

    it('goes on where it is resumed before it has left', async () => {
      const { latch } = latchOf(new FakeServers().newClient().start());
      await latch.start().leadership();
      const left = latch.pause();
      latch.resume();
      await left;
      expect((await latch.leadership()).isHeld()).toBe(true);
    });
  });

  describe('closed after the work of its leader', () => {
    const endless = new Promise(() => undefined);

    it('leads until that is settled', async () => {
      const { latch, events } = latchOf(new FakeServers().newClient().start());
      await latch.start().leadership();
      let finish = () => undefined;
      const work = new Promise((resolve) => {
        finish = resolve;
      });
      const closed = latch.close({ after: work });
      await settle();
      expect([latch.hasLeadership, events]).toEqual([true, ['leader']]);
      finish();
      await closed;
      expect([latch.hasLeadership, events]).toEqual([false, ['leader', 'notLeader RELEASED']]);
    });

    it('reports work that fails, and closes', async () => {
      const { latch, events } = latchOf(new FakeServers().newClient().start());
      await latch.start().leadership();
      await latch.close({ after: Promise.reject(new RangeError('the work')) });
      expect(events).toEqual(['leader', 'error RangeError', 'notLeader RELEASED']);
    });

    it('does not wait without a leadership, nor when it is lost', async () => {
      const servers = new FakeServers();
      const a = latchOf(servers.newClient().start());
      const b = latchOf(servers.newClient().start());
      await a.latch.start().leadership();
      b.latch.start();
      await settle();
      await b.latch.close({ after: endless });
      const closed = a.latch.close({ after: endless });
      a.client.lose();
      await closed;
      expect(a.latch.state).toBe('CLOSED');
    });

    it('closes at once when asked again without it', async () => {
      const { latch, events } = latchOf(new FakeServers().newClient().start());
      await latch.start().leadership();
      const closed = latch.close({ after: endless });
      await latch.close();
      await closed;
      expect(events).toEqual(['leader', 'notLeader RELEASED']);
    });
  });

  // Guards against CURATOR-436: getLeader throws on a path that isn't there.
  it('has no leader and no participants on a path that does not exist', async () => {
    const { client, latch } = latchOf(new FakeServers().newClient().start());
    client.onRequest = () => {
      throw new NoNodeError('nothing there', { path: PATH });
    };
    expect(await latch.getLeader()).toBeUndefined();
    expect(await latch.getParticipants()).toEqual([]);
  });

  it('may be started before its client', async () => {
    const { client, latch, events } = latchOf(new FakeServers().newClient());
    latch.start();
    await settle();
    expect(events).toEqual([]);
    client.start();
    await settle();
    expect(events).toEqual(['leader']);
  });

  // Guards against CURATOR-644, 645, 504: every reconnect makes a new znode, for ever.
  it('stops leading when the connection is suspended, and leads again with the same znode when it is back', async () => {
    const servers = new FakeServers();
    const { client, latch, events } = latchOf(servers.newClient().start());
    const before = await latch.start().leadership();
    const znodes = [...servers.znodes.keys()];
    client.enter('SUSPENDED');
    expect(latch.hasLeadership).toBe(false);
    const next = latch.leadership();
    await settle();
    client.reconnect();
    const after = await next;
    expect(events).toEqual(['leader', 'notLeader SUSPENDED', 'leader']);
    expect(after).not.toBe(before);
    expect(after.token).toBe(before.token);
    expect([...servers.znodes.keys()]).toEqual(znodes);
  });

  it('stands behind the others with a new znode when its session is lost', async () => {
    const servers = new FakeServers();
    const a = latchOf(servers.newClient().start());
    const b = latchOf(servers.newClient().start());
    await a.latch.start().leadership();
    b.latch.start();
    await settle();
    servers.expire(a.client.sessionId);
    a.client.lose();
    await settle();
    expect(b.latch.hasLeadership).toBe(true);
    expect(a.latch.hasLeadership).toBe(false);
    expect(servers.childrenOf(PATH)).toHaveLength(2);
    expect(a.events).toEqual(['leader', 'notLeader LOST']);
  });

  it('goes to the end of the line when its leadership is released', async () => {
    const servers = new FakeServers();
    const a = latchOf(servers.newClient().start());
    const b = latchOf(servers.newClient().start());
    const leadership = await a.latch.start().leadership();
    b.latch.start();
    await settle();
    await leadership.release();
    await settle();
    expect([a.latch.hasLeadership, b.latch.hasLeadership]).toEqual([false, true]);
    await b.latch.close();
    await settle();
    expect(a.latch.hasLeadership).toBe(true);
    expect(a.events).toEqual(['leader', 'notLeader RELEASED', 'leader']);
  });

  it('makes a new znode when somebody deletes it', async () => {
    const servers = new FakeServers();
    const { latch, events } = latchOf(servers.newClient().start());
    await latch.start().leadership();
    for (const path of [...servers.znodes.keys()]) servers.delete(path);
    await settle();
    expect(latch.hasLeadership).toBe(true);
    expect(events).toEqual(['leader', 'notLeader NODE_DELETED', 'leader']);
  });

  it.each([
    [{}, {}, ['leader', 'notLeader RELEASED']],
    [{ closeMode: 'SILENT' as const }, { notify: true }, ['leader', 'notLeader RELEASED']],
    [{ closeMode: 'SILENT' as const }, {}, ['leader']],
    [{}, { notify: false }, ['leader']],
  ])('closing it tells that it leads no more, unless told not to (%o, %o)', async (options, closing, told) => {
    const { latch, events } = latchOf(new FakeServers().newClient().start(), options);
    await latch.start().leadership();
    await latch.close(closing);
    expect(events).toEqual(told);
  });

  it('nobody leads, here or elsewhere, before the listeners have stopped what they began', async () => {
    const servers = new FakeServers();
    const { client, latch } = latchOf(servers.newClient().start());
    const other = latchOf(servers.newClient().start()).latch;
    let running = 0;
    let most = 0;
    for (const each of [latch, other]) {
      each.on('leader', async () => {
        running++;
        most = Math.max(most, running);
      });
      each.on('notLeader', async () => {
        await new Promise<void>((resolve) => void servers.clock.after(3000, resolve));
        running--;
      });
    }
    await latch.start().leadership();
    other.start();
    client.enter('SUSPENDED');
    client.reconnect();
    await settle();
    expect(latch.hasLeadership).toBe(false);
    await servers.clock.advance(3000);
    expect(latch.hasLeadership).toBe(true);
    const closing = latch.close();
    await settle();
    expect(other.hasLeadership).toBe(false);
    await servers.clock.advance(3000);
    await closing;
    expect([other.hasLeadership, most]).toEqual([true, 1]);
  });

  it.each([
    ['to close', (latch) => latch.close()],
    ['to lead again', (latch) => latch.leadership()],
  ])('a listener may wait for the latch %s', async (_, wait) => {
    const { client, latch } = latchOf(new FakeServers().newClient().start());
    let isDone = false;
    latch.on('notLeader', async () => {
      await wait(latch);
      isDone = true;
    });
    await latch.start().leadership();
    client.enter('SUSPENDED');
    client.reconnect();
    await settle();
    expect(isDone).toBe(true);
  });

  it('closing it rejects those who wait when its znode is gone', async () => {
    const servers = new FakeServers();
    await latchOf(servers.newClient().start()).latch.start().leadership();
    const { latch } = latchOf(servers.newClient().start());
    const left: number[] = [];
    const waiting = latch
      .start()
      .leadership()
      .catch(() => left.push(servers.childrenOf(PATH).length));
    await settle();
    expect(servers.childrenOf(PATH)).toHaveLength(2);
    await Promise.all([latch.close(), waiting]);
    expect(left).toEqual([1]);
  });

  it("tells what a listener throws to the latch's listeners of errors", async () => {
    const { latch, events } = latchOf(new FakeServers().newClient().start());
    latch.on('leader', async () => {
      throw new TypeError('no database');
    });
    await latch.start().leadership();
    await settle();
    expect(events).toEqual(['leader', 'notLeader RELEASED', 'error TypeError']);
  });

  // Guards against CURATOR-18: a latch that is closed during its create leaves a znode that becomes the leader.
  it('closed while its znode is being created, it leaves none behind and never leads', async () => {
    const servers = new FakeServers();
    const { client, latch, events } = latchOf(servers.newClient().start());
    let closed: Promise<void> | undefined;
    client.onAnswer = (operation) => {
      if (operation === 'create') closed = latch.close();
    };
    latch.start();
    await settle();
    await closed;
    expect(closed).toBeDefined();
    expect(servers.znodes.size).toBe(0);
    expect(events).toEqual([]);
  });

  it('closed at any moment between the grant and the news of it, it does not lead', async () => {
    for (let microtasks = 0; microtasks < 40; microtasks++) {
      const servers = new FakeServers();
      const { client, latch } = latchOf(servers.newClient().start(), { closeMode: 'NOTIFY_LEADER' });
      let isClosed = false;
      client.onAnswer = (operation) => {
        if (operation !== 'getChildren') return;
        void afterMicrotasks(microtasks, () => {
          isClosed = true;
          void latch.close();
        });
      };
      const seen: unknown[] = [];
      latch.on('leader', () => seen.push(isClosed));
      latch.start();
      await settle();
      expect(seen).not.toContain(true);
      expect(isClosed).toBe(true);
      expect(latch.hasLeadership).toBe(false);
      expect(servers.znodes.size).toBe(0);
    }
  });

  it('closed without a connection, it does not wait for one, and its znode goes when there is', async () => {
    const servers = new FakeServers();
    const { client, latch } = latchOf(servers.newClient().start());
    await latch.start().leadership();
    client.enter('SUSPENDED');
    await latch.close();
    client.reconnect();
    await settle();
    expect(servers.znodes.size).toBe(0);
  });

  it('closed before its client is started, it never takes part', async () => {
    const servers = new FakeServers();
    const { client, latch } = latchOf(servers.newClient());
    await latch.start().close();
    client.start();
    await settle();
    expect(client.requests).toEqual([]);
  });

  it('can be closed twice, and not started twice or after it was closed', async () => {
    const { latch } = latchOf(new FakeServers().newClient().start());
    latch.start();
    expect(() => latch.start()).toThrow(RecipeStateError);
    await Promise.all([latch.close(), latch.close()]);
    await latch[Symbol.asyncDispose]();
    expect(latch.state).toBe('CLOSED');
    expect(() => latch.start()).toThrow(RecipeStateError);
  });

  it('a wait for leadership can be given up, and the latch goes on', async () => {
    const servers = new FakeServers();
    const first = latchOf(servers.newClient().start());
    await first.latch.start().leadership();
    const { latch } = latchOf(servers.newClient().start());
    const stop = new AbortController();
    const waiting = latch.start().leadership({ signal: stop.signal });
    await settle();
    stop.abort('enough');
    await expect(waiting).rejects.toBe('enough');
    await expect(latch.leadership({ signal: stop.signal })).rejects.toBe('enough');
    await first.latch.close();
    await settle();
    expect(latch.hasLeadership).toBe(true);
  });

  it('waits for leadership end when the latch is closed', async () => {
    const servers = new FakeServers();
    await latchOf(servers.newClient().start()).latch.start().leadership();
    const { latch } = latchOf(servers.newClient().start());
    const waiting = latch.start().leadership();
    const rejected = expect(waiting).rejects.toBeInstanceOf(RecipeStateError);
    await latch.close();
    await rejected;
    await expect(latch.leadership()).rejects.toBeInstanceOf(RecipeStateError);
  });

  it('ends with its client', async () => {
    const servers = new FakeServers();
    const { client, latch } = latchOf(servers.newClient().start());
    const leadership = await latch.start().leadership();
    client.close();
    expect(leadership.signal.reason).toMatchObject({ reason: 'CLIENT_CLOSED' });
    await settle();
    expect(latch.state).toBe('CLOSED');
    await expect(latch.leadership()).rejects.toBeInstanceOf(ClientClosedError);
    await latch.close();
  });

  // Guards against CURATOR-365: refusals in leader recipes are swallowed.
  it('tells what the server refuses, to listeners and waiters, and tries again', async () => {
    const { client, latch, events } = latchOf(new FakeServers().newClient().start());
    client.onRequest = (operation) => {
      if (operation === 'create') throw new NoAuthError('not permitted');
    };
    await expect(latch.start().leadership()).rejects.toBeInstanceOf(NoAuthError);
    client.onRequest = () => undefined;
    await client.clock.advance(1_000);
    await settle();
    expect(events).toEqual(['error NoAuthError', 'leader']);
  });

  it('calls the other listeners after one has thrown, and then steps down', async () => {
    const { latch, events } = latchOf(new FakeServers().newClient().start());
    latch.on('leader', () => {
      throw new TypeError('a bug');
    });
    latch.on('leader', () => events.push('leader too'));
    latch.start();
    await settle();
    expect(events).toEqual(['leader', 'error TypeError', 'leader too', 'notLeader RELEASED']);
    expect(latch.hasLeadership).toBe(false);
  });

  it('does not lead any more, from its first question on, when the process was frozen beyond the lease', async () => {
    const { client, latch } = latchOf(new FakeServers().newClient().start());
    await latch.start().leadership();
    client.clock.freeze(60_000);
    expect(latch.hasLeadership).toBe(false);
  });
});
