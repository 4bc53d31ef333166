import { type Epoch, makeZxid, type ServerId, type SessionId, type Zxid } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import type { Database } from '../database.ts';
import type { Ensemble, Member } from '../ensemble.ts';
import type { Machine, Millis, PeerCertificate } from '../ports.ts';
import type { ConnectionStatistics } from './connection-statistics.ts';
import type { LearnerStatistics } from './learner-statistics.ts';
import type { ServerMetrics } from './metrics.ts';
import type { ServerStatistics } from './server-statistics.ts';
import { FULL_VERSION } from './version.ts';

/**
 * A view of the server, created for each admin request. Four-letter words, AdminServer commands and metrics read all
 * their data from it.
 */
export interface ServerView {
  /** @internal The disk operation that has lasted for `syncLimit` ticks, if there is one. */
  readonly whyDiskHangs?: string | undefined;
  /** @internal Set once the server's files are gone: why it serves no more, and since when on the wall clock. */
  readonly stranded?: { readonly reason: string; readonly sinceWallMs: Millis } | undefined;
  readonly config: ServerConfig;
  readonly machine: Machine;
  /** `standalone`, `read-only`, or the role in an ensemble; undefined while the server doesn't serve. */
  readonly mode: 'standalone' | 'leader' | 'follower' | 'observer' | 'read-only' | undefined;
  /** Undefined for a standalone server. */
  readonly ensemble: EnsembleView | undefined;
  /** The bound port. It differs from the configured port if that is 0. */
  readonly clientPort: number;
  readonly secureClientPort?: number | undefined;
  /** The monotonic clock, and the wall clock. */
  readonly now: Millis;
  readonly wallTime: Millis;
  /** On the monotonic clock. */
  readonly startedAt: Millis;
  /** When it began to serve in its present role, on the monotonic clock. */
  readonly servesSince: Millis;
  readonly database: Database;
  readonly statistics: ServerStatistics;
  readonly metrics: ServerMetrics;
  /** Requests that wait for their outcome, or behind one that does. */
  readonly outstanding: number;
  readonly connections: Iterable<ConnectionView> & { readonly size: number };
  /** Connections without a session, and their handshake deadlines. */
  readonly sessionless: ReadonlyMap<ConnectionView, Millis>;
  /** The chance at which the connection throttle refuses a client. */
  readonly connectionDropChance: number;
  /** Session expiry times on the monotonic clock, earliest first. */
  readonly sessionDeadlines: readonly (readonly [deadline: Millis, sessions: readonly SessionId[]])[];
  /** The sessions that only this server keeps. */
  readonly localSessions?: { count(): number; deadlines(): ServerView['sessionDeadlines'] };
  readonly watches: WatchesView;
  /** The last complete snapshot, if any. `takenAtSeconds` is -1 for a snapshot from an earlier run. */
  readonly lastSnapshot: { readonly zxid: Zxid; readonly takenAtSeconds: number } | undefined;
}

/** An ensemble, as one of its servers sees it. */
export interface EnsembleView {
  readonly ensemble: Ensemble;
  readonly self: ServerId;
  /** A logged list of members that is not known to be committed. */
  readonly proposed?: Ensemble | undefined;
  /** This server's addresses, also if the list doesn't name it. */
  readonly own?: Member | undefined;
  /** The current or newly elected leader. */
  readonly leader: ServerId | undefined;
  /** As in `zab/contract.ts`. */
  readonly zabState: string;
  /** Why this server keeps its data out of the ensemble, with the remedy. */
  readonly whyOut?: string | undefined;
  /** How often this server's tree differed from its leader's. */
  readonly differingTrees?: number | undefined;
  /** The server that this learner has dialled: the leader, or a follower with `observerMasterPort`. */
  readonly master?: ServerId | undefined;
  /** Set only on a follower with `observerMasterPort`. */
  readonly observers?: Iterable<LearnerView> | undefined;
  /** Set only on the leader. */
  readonly reign: ReignView | undefined;
}

export interface ReignView {
  readonly epoch: Epoch;
  readonly learners: Iterable<LearnerView>;
  /** Syncs that wait for what was proposed before them. */
  readonly pendingSyncs: number;
}

export interface LearnerView {
  readonly id: ServerId;
  readonly isVoter: boolean;
  /** As in `zab/learner-progress.ts`. */
  readonly phase: string;
  /** Undefined if the learner has just disconnected. */
  readonly connection: LearnerConnectionView | undefined;
}

export interface LearnerConnectionView {
  /** `127.0.0.1:52000` */
  readonly remote: string;
  readonly queuedPackets: number;
  readonly queuedBytes: number;
  readonly statistics: LearnerStatistics;
}

/** Whether the server refuses clients because it leads, and `leaderServes` is `no`. */
export const onlyLeads = ({ mode, config }: Pick<ServerView, 'mode' | 'config'>): boolean =>
  mode === 'leader' && config.leaderServes === false;

/** The last zxid. A leader with no transaction in its epoch reports the start of the epoch. */
export function lastZxidOf({ database: { lastZxid }, mode, ensemble }: ServerView): Zxid {
  const reign = mode === 'leader' ? ensemble?.reign : undefined;
  const beginning = reign && makeZxid(reign.epoch, 0);
  return beginning !== undefined && beginning > lastZxid ? beginning : lastZxid;
}

/** Counts learners as Apache ZooKeeper does: a learner is synced once it receives proposals. */
export function learnerCounts({ ensemble, reign, observers }: EnsembleView): {
  readonly all: number;
  readonly syncedFollowers: number;
  /** Synced followers that are not voters in this server's list. */
  readonly nonVotingFollowers: number;
  readonly syncedObservers: number;
} {
  const every = [...(reign?.learners ?? observers ?? [])];
  const synced = every.filter(({ phase }) => phase === 'syncing' || phase === 'synced' || phase === 'serving');
  const followers = synced.filter(({ isVoter }) => isVoter);
  return {
    all: every.length,
    syncedFollowers: followers.length,
    nonVotingFollowers: followers.filter(({ id }) => !ensemble.isVoter(id)).length,
    syncedObservers: synced.length - followers.length,
  };
}

/** Apache ZooKeeper's `peer_state` for each serving role. */
export const PEER_STATES = {
  leader: 'leading - broadcast',
  follower: 'following - broadcast',
  observer: 'observing - broadcast',
} as const;

export interface ConnectionView {
  /** As in Apache ZooKeeper: `/127.0.0.1:52000`. */
  readonly remote: string;
  /** 0 until the connection has a session. */
  readonly sessionId: SessionId;
  readonly sessionTimeoutMs: Millis;
  /** Its requests that are not answered yet. */
  readonly outstanding: number;
  /** Whether the server is reading from the connection. */
  readonly isReading: boolean;
  /** Whether output is waiting for the client. */
  readonly isWriting: boolean;
  /** Whether it uses TLS. */
  readonly isSecure?: boolean;
  /** @internal What the client showed when it connected. */
  readonly certificate?: PeerCertificate | undefined;
  readonly statistics: ConnectionStatistics;
}

/** Lists data watches. Child watches count only in `total`. */
export interface WatchesView {
  readonly total: number;
  byPath(): Iterable<readonly [path: string, sessions: readonly SessionId[]]>;
  bySession(): Iterable<readonly [session: SessionId, paths: readonly string[]]>;
}

/** The reply to words and commands while the server isn't serving. */
export const NOT_SERVING = 'This ZooKeeper instance is not currently serving requests';

/** A standalone Apache ZooKeeper server reports id 0, although its session ids begin with 1. */
export const serverIdOf = ({ mode, config }: ServerView): number => (mode === 'standalone' ? 0 : config.serverId);

/** Both folders hold their files in a folder of this name. */
const VERSION_FOLDER = '/version-2';

/** Brings {@link foldersOf} up to date, and calls `done`, at once or later. */
export function measureFolders({ config, machine }: ServerView, done: () => void): void {
  if (machine.measureFolders === undefined) done();
  else machine.measureFolders([config.dataLogDir + VERSION_FOLDER, config.dataDir + VERSION_FOLDER], done);
}

/** Where the files are, and how many bytes they had when they were last measured. */
export function foldersOf({ config, machine }: ServerView): {
  readonly dataDir: string;
  readonly dataDirBytes: number;
  readonly dataLogDir: string;
  readonly dataLogBytes: number;
} {
  const dataDir = config.dataDir + VERSION_FOLDER;
  const dataLogDir = config.dataLogDir + VERSION_FOLDER;
  return {
    dataDir,
    get dataDirBytes() {
      return machine.folderBytes(dataDir);
    },
    dataLogDir,
    get dataLogBytes() {
      return machine.folderBytes(dataLogDir);
    },
  };
}

/** The version and the machine's environment. */
export const environmentOf = (machine: Machine): (readonly [name: string, value: string])[] => [
  ['zookeeper.version', FULL_VERSION],
  ...machine.environment(),
];

/** The bits of Apache ZooKeeper's selection keys: 1 to read, 4 to write. */
export const interestOf = ({ isReading, isWriting }: ConnectionView): number =>
  (isReading ? 1 : 0) | (isWriting ? 4 : 0);

/** Counts the paths and watches in {@link WatchesView.byPath}, and the connections that have a watch. */
export function watchCounts(watches: WatchesView): {
  readonly connections: number;
  readonly paths: number;
  readonly watches: number;
} {
  let paths = 0;
  let count = 0;
  for (const [, sessions] of watches.byPath()) {
    paths++;
    count += sessions.length;
  }
  return { connections: [...watches.bySession()].length, paths, watches: count };
}
