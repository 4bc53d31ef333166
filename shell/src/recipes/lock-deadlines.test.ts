import { expect, it } from 'vitest';
import { INTERNALS } from 'zookeeper-client-ts/internal';
import { Deadlines } from './lock-deadlines.ts';

/** A lock that was granted at 0, in a session of 6 s. */
function holding() {
  const time = { now: 0 };
  const client = {
    sessionId: 1n,
    leaseEnd: 6000,
    [INTERNALS]: { proofEnd: Number.POSITIVE_INFINITY },
    clock: { now: () => time.now },
    zookeeper: { sessionTimeoutMs: 6000 },
  };
  const lost = new AbortController();
  return {
    time,
    client,
    lost,
    deadlines: new Deadlines(client as never, { sessionId: 1n, signal: lost.signal } as never),
  };
}

it('the deadlines follow the lease until a third of it is left, and then stay', () => {
  const { time, client, deadlines } = holding();
  expect(deadlines.read()).toEqual({ danger: undefined, killInMs: 5000 });
  [time.now, client.leaseEnd] = [4999, 7000];
  expect(deadlines.read()).toEqual({ danger: undefined, killInMs: 1001 });
  time.now = 5000;
  expect(deadlines.read()).toEqual({ danger: 'no server has answered in time', killInMs: 1000 });
  client.leaseEnd = 11_000;
  expect(deadlines.read()).toEqual({ danger: 'no server has answered in time', killInMs: 1000 });
});

it('a connection that ends the lock at once, as on the servers of Apache, leaves the rest of the lease', () => {
  const { lost, client, deadlines } = holding();
  lost.abort({ reason: 'SUSPENDED' });
  expect(deadlines.read()).toEqual({ danger: 'the connection is lost', killInMs: 5000 });
  // The lease of another session says nothing about this lock.
  client.sessionId = 2n;
  expect(deadlines.read().killInMs).toBe(0);
});

it.each(['LOST', 'LEASE_ENDED', 'NODE_DELETED'])('after %s no time is left', (reason) => {
  const { lost, deadlines } = holding();
  lost.abort({ reason });
  expect(deadlines.read()).toEqual({ danger: expect.any(String), killInMs: 0 });
});

it('the deadlines follow a proven lease, although later requests have their answers', () => {
  const { time, client, deadlines } = holding();
  [time.now, client[INTERNALS].proofEnd] = [3000, 3000];
  expect(deadlines.read()).toEqual({ danger: 'no server has answered in time', killInMs: 1000 });
});
