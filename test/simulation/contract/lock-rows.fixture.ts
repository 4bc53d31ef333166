/** The rows of the recipes that grant an ownership: locks, elections and barriers. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import {
  attemptRevoke,
  controlSchedule,
  DistributedBarrier,
  DistributedDoubleBarrier,
  type Held,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  LeaderLatch,
  LeaderSelector,
  lead,
  lockManager,
  type Ownership,
  type OwnershipLostError,
  oncePerPeriod,
  readSchedule,
  type ScheduleStatus,
  schedule,
  shards,
} from 'zookeeper-recipes-ts';
import { watchLeader } from 'zookeeper-recipes-ts/rx';
import {
  absent,
  acquisition,
  attempt,
  bookkeeping,
  closure,
  limitedBookkeeping,
  passage,
  query,
  recipeWait,
  request,
  subscription,
} from './kinds.fixture.ts';
import {
  and,
  type Call,
  closable,
  closing,
  firstFrom,
  isHeld,
  type Options,
  PATH,
  type Row,
  rowsOf,
  untilEntered,
} from './row.fixture.ts';
import { SESSION_TIMEOUT_MS, type Stage } from './stage.fixture.ts';

interface Lock {
  acquire(options?: Options): Promise<Held>;
  tryAcquire(options?: Options): Promise<Held | undefined>;
  using<T>(work: (held: Held) => T, options?: Options): Promise<T>;
}
type MakeLock = (client: CuratorFramework) => Lock;

const untilAborted = ({ signal }: Pick<Held, 'signal'>) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));

const heldBy =
  (rival: MakeLock) =>
  async ({ other }: Stage) => {
    const held = await rival(other).acquire();
    return () => held.release();
  };

/** The rows that all locks have. `rival` is the lock that excludes this one. */
function lockRows(owner: string, variant: string, make: MakeLock, rival = make): Row[] {
  const waitsFor = heldBy(rival);
  return [
    ...rowsOf({ make: ({ client }) => make(client) }, {
      [`${owner}.acquire ${variant}`]: {
        kind: acquisition,
        call: (lock, options) => lock.acquire(options),
        gives: isHeld,
        waitsFor,
        createsPath: true,
      },
      [`${owner}.tryAcquire ${variant}`]: {
        kind: attempt,
        call: (lock, options) => lock.tryAcquire(options),
        gives: isHeld,
      },
    } satisfies Record<string, Call<Lock>>),
    ...rowsOf<Lock>(
      { make: (stage) => waitsFor(stage).then(() => make(stage.client)) },
      {
        [`${owner}.tryAcquire ${variant} that is taken`]: {
          kind: attempt,
          isThin: true,
          call: (lock, options) => lock.tryAcquire(options),
        },
      },
    ),
  ];
}

const usingRow = (owner: string, make: MakeLock): Row[] =>
  rowsOf<Lock>(
    { make: ({ client }) => make(client) },
    {
      [`${owner}.using`]: {
        kind: acquisition,
        call: (lock, options, stage) =>
          untilEntered(stage, (enter) => lock.using((held) => enter(held.isHeld()), options)),
        gives: true,
        isThin: true,
        waitsFor: heldBy(make),
      },
    },
  );

const mutex = (client: CuratorFramework) => new InterProcessMutex(client, PATH);
const sides = (client: CuratorFramework) => new InterProcessReadWriteLock(client, PATH);
const semaphore = (client: CuratorFramework) => new InterProcessSemaphoreV2(client, PATH, 1);
const pair = (client: CuratorFramework) => new InterProcessSemaphoreV2(client, PATH, 2);
const multi = (client: CuratorFramework) => new InterProcessMultiLock(client, ['/first', PATH]);

const locks = [
  ...lockRows('FairLock', 'of a mutex', mutex),
  ...lockRows(
    'FairLock',
    'of a plain name',
    (client) => new InterProcessMutex(client, PATH, { plainName: 'lock-' }),
  ).slice(0, 1),
  ...lockRows(
    'FairLock',
    'of a reader',
    (client) => sides(client).readLock,
    (client) => sides(client).writeLock,
  ).slice(0, 1),
  ...lockRows('InterProcessSemaphoreV2', 'of a semaphore', semaphore),
  ...lockRows(
    'InterProcessSemaphoreMutex',
    'of a semaphore mutex',
    (client) => new InterProcessSemaphoreMutex(client, PATH),
  ),
  ...usingRow('InterProcessSemaphoreMutex', (client) => new InterProcessSemaphoreMutex(client, PATH)),
  ...lockRows('InterProcessMultiLock', 'of two locks', multi, mutex),
  ...usingRow('FairLock', mutex),
  ...usingRow('InterProcessSemaphoreV2', semaphore),
  ...usingRow('InterProcessMultiLock', multi),
  ...rowsOf(
    { make: ({ client }) => client },
    {
      'FairLock.acquire without waiting': {
        kind: { ...attempt, limit: absent('its limit is 0'), expiry: ['result', 'ACQUIRE_TIMEOUT'] },
        call: (client, options) => mutex(client).acquire({ ...options, timeoutMs: 0 }),
        gives: isHeld,
        isThin: true,
      },
      // The handle is released long before its limit, whose timer must go with it.
      'FairLock.acquire with a limit on holding': {
        kind: acquisition,
        call: (client, options) => mutex(client).acquire(and(options, { maxHoldMs: 3_600_000 })),
        gives: isHeld,
        isThin: true,
        waitsFor: heldBy(mutex),
      },
      'InterProcessSemaphoreV2.acquireMany': {
        kind: acquisition,
        isThin: true,
        call: (client, options) => pair(client).acquireMany(2, options),
        gives: isHeld,
        waitsFor: heldBy(pair),
      },
    },
  ),
  ...rowsOf(
    {
      make: ({ client, other }) =>
        mutex(other)
          .acquire()
          .then(({ path }) => ({ client, path })),
    },
    {
      'FairLock.getParticipantNodes': {
        kind: request,
        call: ({ client }, options) => mutex(client).getParticipantNodes(options),
        gives: { length: 1 },
      },
      attemptRevoke: {
        kind: request,
        call: ({ client, path }, options) => attemptRevoke(client, path, options),
        applied: (stage, { path }) => stage.textAt(path) === '__REVOKE__',
      },
    },
  ),
  ...rowsOf(
    {
      make: ({ client, other }) =>
        semaphore(other)
          .acquire()
          .then(() => semaphore(client)),
    },
    {
      'InterProcessSemaphoreV2.getParticipantNodes': {
        kind: request,
        call: (leases, options) => leases.getParticipantNodes(options),
        gives: { length: 1 },
      },
    },
  ),
];

const HOLD_MS = 50;

const webLocks = [
  ...rowsOf(
    { make: ({ client }) => lockManager(client, '/a/b') },
    {
      'LockManager.request': {
        kind: { ...acquisition, bareNumber: 'TypeError' },
        call: (locks, options, stage) =>
          untilEntered(stage, (enter) => locks.request('c', options, (lock) => enter(lock?.signal.aborted))),
        gives: false,
        waitsFor: heldBy((client) => sides(client).readLock),
        createsPath: true,
      },
      'LockManager.request with a limit on holding': {
        kind: { ...acquisition, bareNumber: 'TypeError' },
        call: (locks, options, stage) =>
          untilEntered(stage, (enter) =>
            locks
              .request('c', and(options, { maxHoldMs: HOLD_MS }), (lock) => {
                enter(lock?.signal.aborted);
                return lock && untilAborted(lock);
              })
              .catch((error) => {
                if (!hasCode<OwnershipLostError>(error, 'OWNERSHIP_LOST')) throw error;
              }),
          ),
        gives: false,
        isThin: true,
        waitsFor: heldBy((client) => sides(client).readLock),
      },
      'LockManager.request if available': {
        kind: { ...attempt, bareNumber: 'TypeError', abort: absent('the standard refuses a signal here') },
        call: (locks, options, stage) =>
          untilEntered(stage, (enter) =>
            locks.request('c', and(options, { ifAvailable: true }), (lock) => enter(lock?.signal.aborted)),
          ),
        gives: false,
      },
    },
  ),
  ...rowsOf(
    {
      make: ({ client, other }) =>
        sides(other)
          .readLock.acquire()
          .then(() => lockManager(client, '/a/b')),
    },
    {
      'LockManager.query': {
        kind: request,
        call: (locks, options) => locks.query(options),
        gives: { held: [{ name: 'c', mode: 'shared' }], pending: [] },
      },
    },
  ),
];

const releasing = <H extends AsyncDisposable & Pick<Ownership, 'release'>>(owner: string): Record<string, Call<H>> => ({
  [`${owner}.release`]: { kind: closure, call: (held, options) => held.release(options) },
  [`${owner}[Symbol.asyncDispose]`]: {
    kind: bookkeeping,
    call: async (held) => held[Symbol.asyncDispose](),
    isThin: true,
  },
});

const LOST = ['OWNERSHIP_LOST'];

const handles = [
  ...rowsOf({ make: ({ client }) => mutex(client).acquire() }, releasing('Ownership')),
  ...rowsOf({ make: ({ client }) => multi(client).acquire() }, releasing('OwnershipGroup')),
  ...rowsOf<Ownership>(
    { make: ({ client }) => mutex(client).acquire(), close: (held) => held.release() },
    {
      'Ownership.transaction': {
        // An outage ends the ownership. A request that is under way is sent again.
        kind: {
          ...request,
          limit: ['OPERATION_TIMEOUT', ...LOST],
          abort: ['aborted', ...LOST],
          clientLimit: ['OPERATION_TIMEOUT', ...LOST],
          outage: ['result', ...LOST],
          lostReply: ['result', 'CONNECTION_LOSS', ...LOST],
          expiry: ['CONNECTION_LOSS', ...LOST],
          recipeClosed: LOST,
          clientClosed: ['CLIENT_CLOSED', ...LOST],
          sessionOver: ['SESSION_FAILED', ...LOST],
        },
        call: (held, options) => held.transaction([held.op.create('/new')], options),
        gives: [{ path: '/new' }],
        applied: (stage) => stage.has('/new'),
      },
    },
  ),
];

async function ledByOther({ other }: Stage): Promise<() => Promise<void>> {
  const latch = new LeaderLatch(other, PATH, { id: 'other' }).start();
  await latch.leadership();
  return () => latch.close();
}

const latch = closable(({ client }) => new LeaderLatch(client, PATH).start());
const selectorOf = (client: CuratorFramework, id: string) =>
  new LeaderSelector(client, PATH, { takeLeadership: (_, held) => untilAborted(held) }, { id }).start();
const leader = { id: 'other', isLeader: true };
/** Closing may end a leadership before the caller's turn comes. */
const ledUntilClosed = (held: Held) =>
  held.isHeld() || ['RELEASED', 'INTERRUPTED', 'CLIENT_CLOSED'].includes(held.signal.reason.reason);
const hasLeader = ([first]: { id: string }[]) => first?.id === leader.id;

/** It does not read the signal, so its return counts as done. */
const untilEnded = (held: Ownership) => new Promise((resolve) => held.onEnd(resolve));
const YEARLY = { cron: '@yearly' };
const isSchedulePaused = (stage: Stage) => stage.has(`${PATH}-schedule-state/paused`);
const stopsSchedule = {
  kind: { ...closure, offlineMsMax: SESSION_TIMEOUT_MS + 1_000 },
  applied: (stage: Stage) => Boolean(stage.textAt(`${PATH}-last-run`)),
  outlastsAbort: true,
  isVolatile: true,
};

const elections = [
  ...rowsOf(latch, {
    'LeaderLatch.leadership': {
      kind: recipeWait,
      call: (latch, options) => latch.leadership(options).then(ledUntilClosed),
      gives: true,
      waitsFor: ledByOther,
      // A latch that leads already goes on in an outage.
      alwaysWaits: true,
    },
    'LeaderLatch.pause': {
      kind: limitedBookkeeping,
      call: (latch, options) => latch.pause(options),
      applied: (stage) => stage.childrenAt(PATH).length === 0,
      opposite: (latch) => latch.resume(),
    },
    ...closing('LeaderLatch'),
  }),
  ...rowsOf(
    closable((stage) => ledByOther(stage).then(() => latch.make(stage))),
    {
      'LeaderLatch.getLeader': { kind: query, call: (latch, options) => latch.getLeader(options), gives: leader },
      'LeaderLatch.getParticipants': {
        kind: query,
        call: (latch, options) => latch.getParticipants(options),
        gives: hasLeader,
      },
      'LeaderLatch.pause of a follower': {
        kind: limitedBookkeeping,
        call: (latch, options) => latch.pause(options),
        applied: (stage) => stage.childrenAt(PATH).length === 1,
        opposite: (latch) => latch.resume(),
      },
      'LeaderLatch.close of a follower': { kind: closure, call: (latch, options) => latch.close(options) },
    },
  ),
  ...rowsOf(
    closable(({ client }) => selectorOf(client, 'mine')),
    closing('LeaderSelector'),
  ),
  ...rowsOf(
    closable(async (stage) => {
      selectorOf(stage.other, leader.id);
      await stage.sleep(50);
      return selectorOf(stage.client, 'mine');
    }),
    {
      'LeaderSelector.getLeader': {
        kind: query,
        call: (selector, options) => selector.getLeader(options),
        gives: leader,
      },
      'LeaderSelector.getParticipants': {
        kind: query,
        call: (selector, options) => selector.getParticipants(options),
        gives: hasLeader,
      },
      'LeaderSelector.close of a follower': { kind: closure, call: (selector, options) => selector.close(options) },
    },
  ),
  ...rowsOf(
    closable(({ client }) => lead(client, PATH, untilAborted)),
    closing('LeaderHandle'),
  ),
  ...rowsOf(
    closable(async (stage) => {
      const handle = lead(stage.client, PATH, untilAborted, { id: 'mine' });
      await stage.sleep(50);
      selectorOf(stage.other, leader.id);
      await stage.sleep(50);
      return handle;
    }),
    {
      'LeaderHandle.stepDown': {
        kind: limitedBookkeeping,
        call: (handle, options) => handle.stepDown(options),
        applied: (_stage, handle) => !handle.hasLeadership,
        outlastsAbort: true,
        isVolatile: true,
      },
    },
  ),
  ...rowsOf(
    closable(async (stage) => {
      selectorOf(stage.other, leader.id);
      await stage.sleep(50);
      return lead(stage.client, PATH, untilAborted);
    }),
    {
      'LeaderHandle.getLeader': {
        kind: query,
        call: (handle, options) => handle.getLeader(options),
        gives: leader,
        isThin: true,
      },
      'LeaderHandle.getParticipants': {
        kind: query,
        call: (handle, options) => handle.getParticipants(options),
        gives: hasLeader,
        isThin: true,
      },
    },
  ),
  ...rowsOf(
    { make: (stage) => ledByOther(stage).then(() => stage.client) },
    {
      watchLeader: { kind: subscription, call: (client) => firstFrom(watchLeader(client, PATH)), gives: leader },
    },
  ),
  ...rowsOf(
    {
      make: ({ client }) => shards(client, PATH, { keys: ['a', 'b'], settleMs: 0 }, (_key, held) => untilAborted(held)),
    },
    closing('ShardsHandle'),
  ),
  // When a schedule is stopped, its work returns, which counts as done. Recording that may take as long as the session lives.
  ...rowsOf(
    { make: ({ client }) => oncePerPeriod(client, PATH, 3_600_000, untilEnded) },
    {
      'ScheduleHandle.close of oncePerPeriod, by calling it': {
        ...stopsSchedule,
        call: (stop, options) => stop(options),
      },
    },
  ),
  ...rowsOf(
    { make: ({ client }) => schedule(client, PATH, { everyMs: 1 }, untilEnded) },
    closing('ScheduleHandle', stopsSchedule),
  ),
  ...rowsOf(
    closable(({ client }) => schedule(client, PATH, YEARLY, () => undefined)),
    {
      'ScheduleHandle.pause': {
        kind: query,
        call: (handle, options) => handle.pause(options),
        applied: isSchedulePaused,
        opposite: (handle) => handle.resume(),
      },
    },
  ),
  ...rowsOf(
    {
      async make({ client, other }) {
        await schedule(other, PATH, YEARLY, () => undefined).pause();
        return controlSchedule(client, PATH);
      },
    },
    {
      'ScheduleHandle.resume': {
        kind: query,
        call: (control, options) => control.resume(options),
        applied: (stage) => !isSchedulePaused(stage),
        opposite: (control) => control.pause(),
      },
    },
  ),
  // The first request creates a znode, and later ones write to it.
  ...[0, 1].flatMap((earlier) =>
    rowsOf(
      {
        async make(stage) {
          const subject = { ...controlSchedule(stage.client, PATH), runs: 0 };
          const handle = schedule(stage.other, PATH, YEARLY, () => subject.runs++);
          await (earlier === 0 ? handle.resume() : handle.runNow());
          await stage.until(() => subject.runs === earlier, 1_000);
          return subject;
        },
      },
      {
        [`ScheduleHandle.runNow after ${earlier} earlier`]: {
          kind: query,
          call: (control, options) => control.runNow(options),
          applied: (_stage, { runs }) => runs - earlier,
        },
      },
    ),
  ),
  ...rowsOf(
    {
      async make({ client, other }) {
        await new Promise((resolve) => {
          schedule(other, PATH, { everyMs: 1, id: 'other' }, (held) => {
            resolve(undefined);
            return untilAborted(held);
          });
        });
        return client;
      },
    },
    {
      readSchedule: {
        kind: query,
        call: (client, options) => readSchedule(client, PATH, options),
        gives: (status: ScheduleStatus) => status.leader === 'other' && status.running !== undefined,
      },
    },
  ),
];

const barrierOf = (client: CuratorFramework) => new DistributedBarrier(client, PATH);
const memberOf = (client: CuratorFramework) => new DistributedDoubleBarrier(client, PATH, 2);

const barriers = [
  ...rowsOf(
    { make: ({ client }) => barrierOf(client) },
    {
      'DistributedBarrier.setBarrier': {
        kind: request,
        call: (barrier, options) => barrier.setBarrier(options),
        applied: (stage) => stage.has(PATH),
        opposite: (barrier) => barrier.removeBarrier(),
        createsPath: true,
      },
      'DistributedBarrier.waitOnBarrier': {
        kind: passage,
        call: (barrier, options) => barrier.waitOnBarrier(options),
        waitsFor: ({ other }) =>
          barrierOf(other)
            .setBarrier()
            .then(() => () => barrierOf(other).removeBarrier()),
      },
    },
  ),
  ...rowsOf(
    {
      make: ({ client, other }) =>
        barrierOf(other)
          .setBarrier()
          .then(() => barrierOf(client)),
    },
    {
      'DistributedBarrier.removeBarrier': {
        kind: request,
        call: (barrier, options) => barrier.removeBarrier(options),
        applied: (stage) => !stage.has(PATH),
        opposite: (barrier) => barrier.setBarrier(),
      },
    },
  ),
  ...rowsOf(
    { make: ({ client }) => memberOf(client) },
    {
      'DistributedDoubleBarrier.enter': {
        kind: passage,
        call: (member, options) => member.enter(options),
        gives: isHeld,
        waitsFor:
          async ({ other }) =>
          () =>
            memberOf(other).enter(),
        createsPath: true,
      },
    },
  ),
  ...rowsOf(
    {
      make: ({ client }) =>
        Promise.resolve(memberOf(client)).then(async (member) => ({ member, inside: await member.enter() })),
      tidy: ({ inside }) => inside.release(),
    },
    {
      'DistributedDoubleBarrier.leave': {
        kind: passage,
        call: ({ member }, options) => member.leave(options),
        waitsFor: async ({ other }) => {
          const member = memberOf(other);
          const entered = member.enter();
          return () => entered.then(() => member.leave());
        },
      },
    },
  ),
];

export const LOCK_ROWS: readonly Row[] = [...locks, ...webLocks, ...handles, ...elections, ...barriers];
