import type { EnsembleStatus, Problem, ServerStatus } from '../api.ts';
import { type Background, takeCensus } from './census.ts';

/** Figures above these are warnings. The servers answer at slightly different times, so a small lag means nothing. */
const LIMITS = { lag: 1000, latencyMs: 100, outstanding: 100, shareOfFiles: 0.8 };

const SHOWN_BY: Readonly<Record<string, string>> = {
  srvr: 'role, lag, latency',
  mntr: 'sessions, watches',
  dirs: 'disk use',
  cons: 'client addresses',
};

/** Adds each server's lag, and finds the problems. Servers with problems come first. */
export function diagnose(reported: readonly ServerStatus[], background: Background): EnsembleStatus {
  const leader = reported.find(({ role }) => role === 'leader');
  const servers = reported
    .map((server) => ({
      ...server,
      figures: { ...server.figures, lag: transactionsBetween(server.zxid, leader?.zxid) },
    }))
    .sort((a, b) => problemsOf(b).length - problemsOf(a).length);
  const { problems: ofMembers, hidden, blindSpot } = takeCensus(servers, background);
  const quiet = quietLeaderOf(servers, background);
  const problems = [
    ...problemsOfQuorum(servers),
    ...ofMembers,
    ...servers.filter((server) => !hidden.includes(server) && server !== quiet).flatMap(problemsOf),
    ...hidden.map(hintOfHidden),
    ...(quiet === undefined ? [] : [hintOfQuietLeader(quiet)]),
    ...hintsFor(servers),
  ].sort((a, b) => Number(b.level === 'error') - Number(a.level === 'error'));
  return { servers, problems, blindSpot };
}

/** Across a change of epoch, only the transactions of the new epoch can be counted. */
export function transactionsBetween(earlier: string | undefined, later: string | undefined): number | undefined {
  if (earlier === undefined || later === undefined) return undefined;
  const [from, to] = [BigInt(earlier), BigInt(later)];
  if (to <= from) return 0;
  return Number(from >> 32n === to >> 32n ? to - from : to & 0xffff_ffffn);
}

export const SEVERAL_LEADERS = 'each lead. They may belong to different ensembles.';

/** The addresses of those that lead. */
export const headsOf = (servers: readonly ServerStatus[]): string[] =>
  servers.filter(({ role }) => role === 'leader' || role === 'standalone').map(({ address }) => address);

function problemsOfQuorum(servers: readonly ServerStatus[]): Problem[] {
  const having = (...roles: string[]) => servers.filter(({ role }) => roles.includes(role));
  if (
    having('not serving', 'read-only').length > 0 &&
    having('leader', 'follower', 'observer', 'standalone').length === 0
  ) {
    return [
      {
        level: 'error',
        text: 'No quorum: the servers that answer have no leader. More than half of the voters must reach each other.',
      },
    ];
  }
  const heads = headsOf(servers);
  return heads.length > 1 ? [{ level: 'error', text: `${heads.join(' and ')} ${SEVERAL_LEADERS}` }] : [];
}

/**
 * With `leaderServes=no`, the leader answers like a server without a quorum. If all other voters follow, nobody else can
 * be their leader.
 */
function quietLeaderOf(servers: readonly ServerStatus[], { members }: Background): ServerStatus | undefined {
  const followers = servers.filter(({ role }) => role === 'follower');
  const voters = followers[0]?.figures.voters ?? members.filter(({ isObserver }) => !isObserver).length;
  const [only, ...others] = servers.filter(({ role }) => role === 'not serving');
  const hasLeader = servers.some(({ role }) => role === 'leader');
  return !hasLeader && others.length === 0 && followers.length > 0 && followers.length === voters - 1
    ? only
    : undefined;
}

const hintOfQuietLeader = ({ address }: ServerStatus): Problem => ({
  level: 'hint',
  text: `${address} serves no clients, and all other voters follow: it leads with leaderServes=no.`,
});

function problemsOf({ address, role, failure, refusedWords, figures }: ServerStatus): Problem[] {
  if (failure !== undefined) return [{ level: 'error', text: `${address} is unreachable: ${failure}.` }];
  if (role === 'unknown' && refusedWords.length === 0) {
    return [
      { level: 'error', text: `${address} does not answer like a client port. Check the port and the TLS settings.` },
    ];
  }
  if (role === 'not serving') return [{ level: 'error', text: `${address} runs, but serves no clients.` }];
  const { lag = 0, latencyMs = 0, outstanding = 0, openFiles = 0, openFilesMax = 0 } = figures;
  const warning = (text: string, peak?: string): Problem => ({
    level: 'warning',
    text: `${address} ${text}.`,
    ...(peak && { peak: `${address} ${peak}` }),
  });
  return [
    role === 'read-only' && warning('has no leader, and serves only reads'),
    lag > LIMITS.lag && warning(`is ${lag} transactions behind the leader`, 'lag'),
    latencyMs > LIMITS.latencyMs && warning(`takes ${Math.round(latencyMs)} ms for an average request`, 'latency'),
    outstanding > LIMITS.outstanding && warning(`has ${outstanding} requests waiting`, 'outstanding'),
    openFilesMax > 0 &&
      openFiles > openFilesMax * LIMITS.shareOfFiles &&
      warning(`uses ${openFiles} of ${openFilesMax} file descriptors`),
  ].filter((problem) => problem !== false);
}

const hintOfHidden = ({ address, failure = 'it does not answer like a client port' }: ServerStatus): Problem => ({
  level: 'hint',
  text: `The console cannot ask ${address}: ${failure}. Check the address and the TLS settings.`,
});

function hintsFor(servers: readonly ServerStatus[]): Problem[] {
  const quiet = servers.filter(({ refusedWords }) => refusedWords.length > 0);
  if (quiet.length === 0) return [];
  const words = [...new Set(quiet.flatMap(({ refusedWords }) => refusedWords))];
  const who = quiet.map(({ address }) => address).join(', ');
  const what = words.map((word) => SHOWN_BY[word]).join(', ');
  return [
    {
      level: 'hint',
      text: `Not reported by ${who}: ${what}. Add ${words.join(', ')} to 4lw.commands.whitelist in zoo.cfg.`,
    },
  ];
}
