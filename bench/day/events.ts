/** What happens on an ordinary day, and what it may cost. Only an instance without a working server may lose anything. */
import assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Member } from '../measured-ensemble.ts';
import type { Remark } from './system.ts';
import { POLL_MS } from './until.ts';

export type Server = Pick<Member, 'host' | 'start' | 'untilServing' | 'kill' | 'freeze' | 'thaw'> &
  Partial<Pick<Member, 'switchDisk' | 'mode'>>;

/** What an event acts on. */
export interface Scene {
  /** In the order of their ids. */
  readonly servers: readonly Server[];
  /** The server of the instance that leads the service. */
  readonly target: Server;
  readonly leaseMs: number;
  /** Of the instance that leads the service. */
  dropConnections(): Promise<void>;
  /** Cuts the target off from the other servers, and returns what heals that. Only for an event with `cuts`. */
  cutOff(): () => void;
  readonly remark: Remark;
}

export type Act = (scene: Scene) => Promise<void>;

export interface DayEvent {
  readonly title: string;
  /** The role of the target among our servers. An ensemble has three servers, and each has one instance. */
  readonly target: 'leader' | 'follower' | 'standalone';
  readonly act: Act;
  /** The goal for the longest pause of calls and watches, if there is one. */
  readonly pauseMsMax?: number;
  /** Whether to measure how soon the target follows a new leader, from the end of `act`. */
  readonly measuresRejoin?: true;
  /** Only our servers can be started so. */
  readonly hangsDisk?: true;
  /** Whether the servers talk through relays, which `act` cuts. */
  readonly cuts?: true;
  /** The instance that leads reaches only the target. So it loses all that it holds, and must stop before another begins. */
  readonly strandsHolder?: true;
  /** Redis runs as one server, without replicas. */
  readonly redis:
    | { readonly kind: 'same'; readonly act: Act }
    | { readonly kind: 'similar'; readonly act: Act; readonly note: string }
    | { readonly kind: 'none'; readonly note: string };
}

async function restart({ target: server, remark }: Scene, signal: NodeJS.Signals, awayMs = 0): Promise<void> {
  remark(`${server.host} gets ${signal}`);
  await server.kill(signal);
  remark(`${server.host} has exited`);
  await sleep(awayMs);
  server.start();
  await server.untilServing(POLL_MS);
  remark(`${server.host} serves`);
}

/** Highest id first, as Kubernetes does it. */
const restartAll: Act = async (scene) => {
  for (const target of scene.servers.toReversed()) await restart({ ...scene, target }, 'SIGTERM');
};

/** Shows the pauses that the machine alone causes. */
const stayCalm: Act = () => sleep(1_000);

const drop: Act = (scene) => scene.dropConnections();

/** The start of the server comes on top of the 2 s. */
const stayAway: Act = (scene) => restart(scene, 'SIGTERM', 2_000);

/** So long that every session ends which does not move to another server. */
const freeze: Act = async ({ target, leaseMs, remark }) => {
  target.freeze();
  await sleep(1.5 * leaseMs);
  target.thaw();
  remark(`${target.host} is thawed`);
};

/** Its clients still reach it. The election may take a quarter of the timeout, before the sessions' time starts again. */
const cut: Act = async ({ target, leaseMs, cutOff, remark }) => {
  const heal = cutOff();
  await sleep(1.5 * leaseMs);
  assert((await target.mode?.()) === undefined, `${target.host} still serves, so it was not cut off`);
  heal();
  remark(`${target.host} reaches the others again`);
};

const NO_CUT = { kind: 'none', note: 'no counterpart, because it has one server' } as const;

const hangDisk: Act = async ({ target, leaseMs, remark }) => {
  assert(target.switchDisk !== undefined);
  target.switchDisk();
  await sleep(1.5 * leaseMs);
  target.switchDisk();
  remark(`the disk of ${target.host} works again`);
};

export const EVENT_NAMES = [
  'calm',
  'restart',
  'kill',
  'drop',
  'away',
  'freeze-follower',
  'freeze-leader',
  'hung-disk',
  'cut-follower',
  'cut-leader',
  'cut-holder',
] as const;
export type EventName = (typeof EVENT_NAMES)[number];

export const EVENTS: Record<EventName, DayEvent> = {
  calm: {
    title: 'nothing happens',
    target: 'leader',
    act: stayCalm,
    pauseMsMax: 1_000,
    redis: { kind: 'same', act: stayCalm },
  },
  restart: {
    title: 'rolling restart',
    target: 'leader',
    act: restartAll,
    pauseMsMax: 1_000,
    redis: { kind: 'similar', act: restartAll, note: 'its only server restarts once' },
  },
  kill: {
    title: 'leader server killed',
    target: 'leader',
    act: ({ target }) => target.kill('SIGKILL'),
    pauseMsMax: 1_000,
    redis: {
      kind: 'similar',
      act: (scene) => restart(scene, 'SIGKILL'),
      note: 'its only server is killed and started again at once, while ours stays down',
    },
  },
  drop: {
    title: 'one connection dropped',
    target: 'follower',
    act: drop,
    pauseMsMax: 1_000,
    redis: { kind: 'similar', act: drop, note: 'an instance has several connections, and loses them all' },
  },
  away: {
    title: 'single server away for 2 s',
    target: 'standalone',
    act: stayAway,
    pauseMsMax: 3_500,
    redis: { kind: 'same', act: stayAway },
  },
  'freeze-follower': {
    title: 'follower frozen',
    target: 'follower',
    act: freeze,
    pauseMsMax: 6_000,
    redis: { kind: 'none', note: 'no counterpart, because it has no replica that serves clients' },
  },
  'freeze-leader': {
    title: 'leader server frozen',
    target: 'leader',
    act: freeze,
    pauseMsMax: 6_000,
    measuresRejoin: true,
    redis: {
      kind: 'similar',
      act: freeze,
      note: 'its only server freezes, so nothing can take over; Sentinel is not measured',
    },
  },
  'hung-disk': {
    title: "leader server's disk hangs",
    target: 'leader',
    act: hangDisk,
    hangsDisk: true,
    pauseMsMax: 1_000,
    measuresRejoin: true,
    redis: { kind: 'none', note: 'no counterpart, because it has no second disk' },
  },
  'cut-follower': {
    title: 'follower cut off',
    target: 'follower',
    act: cut,
    cuts: true,
    pauseMsMax: 6_000,
    redis: NO_CUT,
  },
  'cut-leader': {
    title: 'leader server cut off',
    target: 'leader',
    act: cut,
    cuts: true,
    pauseMsMax: 6_000,
    redis: NO_CUT,
  },
  'cut-holder': {
    title: 'an instance and its only server cut off',
    target: 'follower',
    act: cut,
    cuts: true,
    strandsHolder: true,
    redis: NO_CUT,
  },
};
