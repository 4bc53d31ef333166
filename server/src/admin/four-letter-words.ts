import { NO_SESSION, toHex } from 'zookeeper-protocol-ts';
import { printable } from 'zookeeper-protocol-ts/internal';
import { shortNameOf } from './connection-statistics.ts';
import { Decimal } from './decimal.ts';
import { monitorValues } from './monitor.ts';
import {
  type ConnectionView,
  environmentOf,
  foldersOf,
  interestOf,
  lastZxidOf,
  NOT_SERVING,
  onlyLeads,
  type ServerView,
  serverIdOf,
  watchCounts,
} from './server-view.ts';
import { FULL_VERSION } from './version.ts';

/**
 * Four-letter words: admin commands that are sent as the first four bytes of a connection (Apache ZooKeeper's
 * `FourLetterCommands`). A word runs only if `4lw.commands.whitelist` lists it. The reply formats match Apache
 * ZooKeeper byte for byte, because scripts parse them. Only the control characters in a client's text are escaped.
 */

export const FOUR_LETTER_WORD_BYTES = 4;

/** `stmk` is followed by the mask, a long. */
export const TRACE_MASK_BYTES = 8;

/** A word and its argument. */
export interface FourLetterWord {
  readonly word: string;
  /** Only for `stmk`. */
  readonly traceMask?: bigint;
}

interface Word {
  /** The word also works while the server isn't serving. */
  readonly isAlwaysAnswered?: true;
  readonly showsFolders?: true;
  answer(view: ServerView, question: FourLetterWord): string;
}

/** All words. Any other four bytes are the length of a frame. */
const WORDS = new Map<string, Word>([
  ['conf', { answer: configuration, showsFolders: true }],
  ['cons', { answer: connections }],
  ['crst', { answer: resetConnections }],
  ['dirs', { answer: directories, showsFolders: true }],
  ['dump', { answer: dump }],
  ['envi', { answer: environment, isAlwaysAnswered: true }],
  ['gtmk', { answer: ({ statistics }) => String(statistics.traceMask), isAlwaysAnswered: true }],
  ['hash', { answer: digests }],
  ['isro', { answer: readOnlyState, isAlwaysAnswered: true }],
  ['mntr', { answer: (view) => lines([...monitorValues(view)].map(([name, value]) => `zk_${name}\t${value}`)) }],
  ['ruok', { answer: () => 'imok', isAlwaysAnswered: true }],
  ['srst', { answer: resetServer }],
  ['srvr', { answer: (view) => `${heading(view)}${figures(view)}` }],
  ['stat', { answer: (view) => `${heading(view)}${clients(view)}${figures(view)}` }],
  ['stmk', { answer: setTraceMask, isAlwaysAnswered: true }],
  ['wchc', { answer: watchesBySession }],
  ['wchp', { answer: watchesByPath }],
  ['wchs', { answer: watchSummary }],
]);

/** The names of all words. */
export const FOUR_LETTER_WORDS: readonly string[] = [...WORDS.keys()];

/** The word that a connection starts with, or undefined if these bytes are not, or not yet, one. */
export function fourLetterWordIn(start: Buffer | undefined): string | undefined {
  const word = start?.toString('latin1');
  return word !== undefined && WORDS.has(word) ? word : undefined;
}

/** Whether `measureFolders` must come before the answer. */
export const wordShowsFolders = (word: string, config: ServerView['config']): boolean =>
  WORDS.get(word)?.showsFolders === true && isEnabled(word, config);

/** The answer to a known word, or the refusal of one that is not in the whitelist. */
export function answerFourLetterWord(question: FourLetterWord, view: ServerView): string {
  const word = WORDS.get(question.word);
  if (word === undefined || !isEnabled(question.word, view.config)) {
    return `${question.word} is not executed because it is not in the whitelist.\n`;
  }
  return (view.mode !== undefined && !onlyLeads(view)) || word.isAlwaysAnswered
    ? printable(word.answer(view, question), { keeps: '\n\t' })
    : `${NOT_SERVING}\n${view.stranded ? `${printable(view.stranded.reason)}\n` : ''}`;
}

/** `zkServer.sh status` needs `srvr`, and read-only clients need `isro` to find a server with a quorum. */
const isEnabled = (word: string, { fourLetterWords: whitelist, readOnlyModeEnabled }: ServerView['config']): boolean =>
  word === 'srvr' || (word === 'isro' && readOnlyModeEnabled) || whitelist.has(word) || whitelist.has('*');

function readOnlyState({ mode, config }: ServerView): string {
  if (mode === undefined || onlyLeads({ mode, config })) return 'null';
  return mode === 'read-only' ? 'ro' : 'rw';
}

const heading = ({ mode }: ServerView): string =>
  lines(
    `Zookeeper version: ${FULL_VERSION}`,
    mode === 'read-only' ? 'READ-ONLY mode; serving only read-only clients' : [],
  );

function setTraceMask({ statistics }: ServerView, { traceMask }: FourLetterWord): string {
  if (traceMask !== undefined) statistics.traceMask = traceMask;
  return String(statistics.traceMask);
}

function resetConnections(view: ServerView): string {
  for (const { statistics } of view.connections) statistics.reset();
  return 'Connection stats reset.\n';
}

function resetServer({ statistics, metrics }: ServerView): string {
  statistics.reset();
  metrics.reset();
  return 'Server stats reset.\n';
}

function digests({ database }: ServerView): string {
  return database.digestLog.map(({ zxid, digest }) => `${zxid.toString(16)}: ${BigInt.asIntN(64, digest)}\n`).join('');
}

function figures(view: ServerView): string {
  const { statistics, connections, outstanding, database, mode } = view;
  const { min, max, average } = statistics.latency;
  const proposals = statistics.proposalSizes;
  return lines(
    `Latency min/avg/max: ${min}/${new Decimal(average)}/${max}`,
    `Received: ${statistics.packetsReceived}`,
    `Sent: ${statistics.packetsSent}`,
    `Connections: ${connections.size}`,
    `Outstanding: ${outstanding}`,
    `Zxid: ${toHex(lastZxidOf(view))}`,
    `Mode: ${mode}`,
    `Node count: ${database.tree.nodeCount}`,
    mode === 'leader' ? [`Proposal sizes last/min/max: ${proposals.last}/${proposals.min}/${proposals.max}`] : [],
  );
}

const clients = (view: ServerView): string =>
  `Clients:\n${[...view.connections].map((connection) => `${brief(connection)})\n`).join('')}\n`;

function connections(view: ServerView): string {
  return `${[...view.connections].map((connection) => `${brief(connection)}${ofSession(connection)})\n`).join('')}\n`;
}

const brief = (connection: ConnectionView): string => {
  const { remote, outstanding, statistics } = connection;
  const interest = interestOf(connection).toString(16);
  return ` ${remote}[${interest}](queued=${outstanding},recved=${statistics.packetsReceived},sent=${statistics.packetsSent}`;
};

function ofSession({ sessionId, sessionTimeoutMs, statistics }: ConnectionView): string {
  if (sessionId === NO_SESSION) return '';
  const { latency, lastXid, lastZxid } = statistics;
  return [
    `,sid=${toHex(sessionId)}`,
    `,lop=${shortNameOf(statistics.lastOperation)}`,
    `,est=${Math.floor(statistics.establishedAt)}`,
    `,to=${sessionTimeoutMs}`,
    lastXid < 0 ? '' : `,lcxid=0x${lastXid.toString(16)}`,
    `,lzxid=${toHex(lastZxid ?? -1n)}`,
    `,lresp=${Math.floor(statistics.lastResponseAt)}`,
    `,llat=${Math.floor(statistics.lastLatencyMs)}`,
    `,minlat=${latency.min},avglat=${latency.average},maxlat=${latency.max}`,
  ].join('');
}

function configuration(view: ServerView): string {
  const { config, clientPort } = view;
  const { dataDir, dataDirBytes, dataLogDir, dataLogBytes } = foldersOf(view);
  return lines(
    `clientPort=${clientPort}`,
    `secureClientPort=${view.secureClientPort ?? -1}`,
    `dataDir=${dataDir}`,
    `dataDirSize=${dataDirBytes}`,
    `dataLogDir=${dataLogDir}`,
    `dataLogSize=${dataLogBytes}`,
    `tickTime=${config.tickTimeMs}`,
    `maxClientCnxns=${config.maxClientCnxns}`,
    `minSessionTimeout=${config.minSessionTimeoutMs}`,
    `maxSessionTimeout=${config.maxSessionTimeoutMs}`,
    `clientPortListenBacklog=${config.listenBacklog}`,
    `serverId=${serverIdOf(view)}`,
  ).concat(membership(view));
}

/** The ensemble section of `conf`. Its last line has no newline. */
function membership({ config, mode, ensemble: view }: ServerView): string {
  const member = view?.ensemble.member(view.self) ?? view?.own;
  if (view === undefined || member === undefined || mode === 'read-only') return '';
  return lines(
    `initLimit=${config.initLimit}`,
    `syncLimit=${config.syncLimit}`,
    'electionAlg=3',
    `electionPort=${member.electionAddress.port}`,
    `quorumPort=${member.quorumAddress.port}`,
    `peerType=${member.type === 'participant' ? 0 : 1}`,
    'membership: ',
  ).concat(view.ensemble.text);
}

function directories(view: ServerView): string {
  const { dataDirBytes, dataLogBytes } = foldersOf(view);
  return lines(`datadir_size: ${dataDirBytes}`, `logdir_size: ${dataLogBytes}`);
}

function environment({ machine }: ServerView): string {
  return lines(
    'Environment:',
    environmentOf(machine).map(([name, value]) => `${name}=${value}`),
  );
}

function dump(view: ServerView): string {
  const { database } = view;
  const owners = [...database.tree.sessionsWithEphemerals()];
  const byDeadline = connectionsByDeadline(view);
  return lines(
    'SessionTracker dump:',
    trackers(view),
    'ephemeral nodes dump:',
    `Sessions with Ephemerals (${owners.length}):`,
    owners.flatMap((sessionId) => [`${toHex(sessionId)}:`, ...database.tree.ephemeralsOf(sessionId).map(pathLine)]),
    'Connections dump:',
    `Connections Sets (${byDeadline.length})/(${view.connections.size}):`,
    byDeadline.flatMap(([deadline, at]) => [
      expiry(view, at.length, deadline),
      ...at.map(({ remote, sessionId }) => `\tip: ${remote} sessionId: ${toHex(sessionId)}`),
    ]),
  );
}

function trackers(view: ServerView): string[] {
  const { config, database, mode, sessionDeadlines, localSessions } = view;
  const sets = (title: string, deadlines: ServerView['sessionDeadlines']) => [
    `${title} (${deadlines.length})/(${deadlines.reduce((count, [, sessions]) => count + sessions.length, 0)}):`,
    ...deadlines.flatMap(([deadline, sessions]) => [
      expiry(view, sessions.length, deadline),
      ...sessions.map((sessionId) => `\t${toHex(sessionId)}`),
    ]),
  ];
  const hasLocal = mode === 'read-only' || (config.localSessionsEnabled && mode !== 'standalone');
  if (!hasLocal) return sets('Session Sets', sessionDeadlines);
  const local = sets('Local Session Sets', localSessions?.deadlines() ?? []);
  if (mode === 'leader') return local.concat(sets('Global Session Sets', sessionDeadlines));
  const global = [...database.sessions].map(([sessionId, timeoutMs]) => `${toHex(sessionId)}\t${timeoutMs}ms`);
  return local.concat(`Global Sessions(${global.length}):`, global);
}

const expiry = ({ machine, now, wallTime }: ServerView, count: number, deadline: number): string =>
  `${count} expire at ${machine.formatTime(wallTime + deadline - now)}:`;

/** Groups connections by session deadline, or by handshake deadline if they have no session. Earliest first. */
function connectionsByDeadline(view: ServerView): [deadline: number, connections: ConnectionView[]][] {
  const deadlines = view.sessionDeadlines.concat(view.localSessions?.deadlines() ?? []);
  const deadlineOf = new Map(deadlines.flatMap(([deadline, sessions]) => sessions.map((id) => [id, deadline])));
  const groups = new Map<number, ConnectionView[]>();
  for (const connection of view.connections) {
    // A session that is closing has no deadline left.
    const deadline = view.sessionless.get(connection) ?? deadlineOf.get(connection.sessionId) ?? view.now;
    const group = groups.get(deadline);
    if (group === undefined) groups.set(deadline, [connection]);
    else group.push(connection);
  }
  return [...groups].sort(([a], [b]) => a - b);
}

function watchSummary({ watches }: ServerView): string {
  const counts = watchCounts(watches);
  return lines(`${counts.connections} connections watching ${counts.paths} paths`, `Total watches:${counts.watches}`);
}

function watchesBySession({ watches }: ServerView): string {
  return lines(
    [...watches.bySession()].flatMap(([sessionId, paths]) => [toHex(sessionId), ...paths.map(pathLine)]),
    '',
  );
}

function watchesByPath({ watches }: ServerView): string {
  return lines(
    [...watches.byPath()].flatMap(([path, sessions]) => [printable(path), ...sessions.map((id) => `\t${toHex(id)}`)]),
    '',
  );
}

/** A watch may be set on any text, so a path can hold the tabs and line ends that structure an answer. */
const pathLine = (path: string): string => `\t${printable(path)}`;

/** Pass long lists as arrays: spreading 100,000 arguments overflows the stack. */
const lines = (...all: readonly (string | readonly string[])[]): string => `${all.flat().join('\n')}\n`;
