/** What a test asks of a `TestingCluster`, and the checks that it is possible. */
import { ConfigError, type ServerConfig } from '../config/config.ts';
import type { ServerTlsOptions } from '../config/tls-options.ts';
import type { RunLog } from '../ports.ts';
import type { TestingClock } from './testing-clock.ts';

/**
 * The settings of a server that say who gets in. Those of a second port and of TLS between servers are missing: each
 * member has one free port, and the members talk in memory.
 */
const SECURITY_OPTIONS = [
  'clientPortUnification',
  'tlsHandshakesMax',
  'x509SuperUser',
  'sasl',
  'quorumSasl',
  'anySaslUserId',
  'requiredAuthSchemes',
  'authSchemes',
  'superDigest',
  'digestAuthEnabled',
  'digestAuthAlgorithm',
  'ensembleNames',
] as const;

type SecurityOptions = Partial<Pick<ServerConfig, (typeof SECURITY_OPTIONS)[number]>>;

/** The options of a testing cluster. Those for TLS and authentication are a testing server's, and apply to all members. */
export interface TestingClusterOptions extends SecurityOptions {
  /** The number of non-voting servers. Their ids follow those of the voters. Default: 0. */
  readonly observers?: number;
  /** A folder for the data, with one folder for each server in it. Default: the data is in memory. */
  readonly dataDir?: string;
  /** Default: 100 ms. A leader that is cut off gives up within 5 ticks. */
  readonly tickTimeMs?: number;
  /** Returns the log for each server. Default: log lines are discarded. */
  readonly runLog?: (server: number) => RunLog;
  /** A clock that the test advances; not with a `dataDir`. Default: the real one. */
  readonly clock?: TestingClock | undefined;
  /** With `true`, or options without a certificate, the cluster creates one: see `TestingCluster.certificateAuthority`. */
  readonly tls?: boolean | ServerTlsOptions | undefined;
}

export const CLUSTER_OPTIONS: ReadonlySet<keyof TestingClusterOptions> = new Set([
  ...(['observers', 'dataDir', 'tickTimeMs', 'runLog', 'clock', 'tls'] as const),
  ...SECURITY_OPTIONS,
]);

/** The options that go to each member as they are. */
export const securityOf = (options: TestingClusterOptions): SecurityOptions =>
  Object.fromEntries(SECURITY_OPTIONS.map((name) => [name, options[name]]));

/** A session id has one byte for the id of its server. */
const SERVERS_MAX = 255;

/** @throws ConfigError unless a cluster can have these numbers of servers */
export function checkSize(voters: number, observers: number): void {
  for (const [name, count, min] of [
    ['voters', voters, 1],
    ['observers', observers, 0],
  ] as const) {
    if (Number.isInteger(count) && count >= min) continue;
    // `3 + '1'` would start 31 servers.
    const problem =
      typeof count === 'number'
        ? `a whole number of at least ${min} is needed, not ${count}`
        : `a number is needed, not a value of type ${typeof count}`;
    throw new ConfigError(`${name}: ${problem}. Call it like TestingCluster.start(3, { observers: 1 })`);
  }
  if (voters + observers > SERVERS_MAX) {
    throw new ConfigError(
      `${voters + observers} servers are too many: start at most ${SERVERS_MAX}, observers included`,
    );
  }
}

/** @throws ConfigError unless each group is a list of numbers, and no number is in two of them */
export function checkGroups(groups: readonly (readonly number[])[]): void {
  const groupOf = new Map<number, number>();
  for (const [index, group] of groups.entries()) {
    if (!Array.isArray(group) || ![...group].every((server) => typeof server === 'number')) {
      throw new ConfigError(
        `partition: group ${index + 1} is not a list of server numbers. Pass one list for each side: partition([1], [2, 3])`,
      );
    }
    if (group.length === 0) {
      throw new ConfigError(`partition: group ${index + 1} is empty. Leave it out, or end the partition with heal()`);
    }
    for (const server of group) {
      if ((groupOf.get(server) ?? index) !== index) {
        throw new ConfigError(`partition: server ${server} is in two groups. Name it only on the side where it is`);
      }
      groupOf.set(server, index);
    }
  }
}
