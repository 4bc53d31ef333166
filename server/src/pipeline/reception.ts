import { type ConnectRequest, NO_SESSION, type SessionId, toHex } from 'zookeeper-protocol-ts';
import { failureText } from '../admin/failure-text.ts';
import { answerFourLetterWord, type FourLetterWord, wordShowsFolders } from '../admin/four-letter-words.ts';
import { measureFolders, onlyLeads, type ServerView } from '../admin/server-view.ts';
import type { ServerConfig } from '../config/config.ts';
import { ClientConnection, type ConnectionOwner } from '../connection/client-connection.ts';
import type { Connections } from '../connection/connections.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import { log, type RunLog, type Stream } from '../ports.ts';
import type { ClientPorts } from '../tls/client-ports.ts';
import type { Serving } from './serving.ts';

export interface ReceptionOptions {
  readonly server: ConnectionOwner & { view(): ServerView };
  readonly config: ServerConfig;
  readonly runLog: RunLog;
  readonly refusals: RateLimitedLog;
  readonly clientPorts: ClientPorts;
  readonly connections: Connections;
  /** Undefined while the server has no role. */
  readonly serving: () => Serving | undefined;
  readonly isHandingOver: () => boolean;
  readonly isStranded: () => boolean;
}

/** Takes clients in, up to their session or their four-letter word, and sends them away when a role ends. */
export class Reception {
  readonly #options: ReceptionOptions;
  /** Clients that wait for the end of a hand-over. */
  #arrivals: ClientConnection[] = [];

  constructor(options: ReceptionOptions) {
    this.#options = options;
  }

  /** @returns undefined if there are too many connections */
  accept(stream: Stream): ClientConnection | undefined {
    const { server, config, refusals, clientPorts, connections } = this.#options;
    const now = server.now();
    const tooMany = connections.tooMany(stream.remote.host);
    if (tooMany !== undefined) {
      refusals.refused(tooMany.limit, tooMany.reason, now, { client: `/${stream.remote.host}:${stream.remote.port}` });
      server.metrics.counters.connection_rejected++;
      return undefined;
    }
    const connection = new ClientConnection(server, stream, config);
    connections.add(connection, now);
    if (!connection.addIdentities(clientPorts.identitiesOf(stream)))
      connection.close('the subject of its certificate is too long');
    return connection;
  }

  /**
   * In a hand-over no server can serve, and all will in a moment. A client that was refused would try each of them in
   * vain, and then pause or give up.
   */
  admit(connection: ClientConnection, request: ConnectRequest): void {
    const { config, isHandingOver, isStranded } = this.#options;
    const serving = this.#options.serving();
    if (isHandingOver()) this.#arrivals.push(connection);
    else if (isStranded()) this.#turnAway(connection, request);
    else if (serving === undefined) connection.close('this server has no leader');
    else if (onlyLeads({ mode: serving.role, config })) connection.close('leaderServes is no');
    else serving.sessions.onConnectRequest(connection, request);
  }

  /**
   * Without peers and without a zoo.cfg, the server usually belongs to a test that has deleted its folder. A client that
   * hears of its session's end closes at once. Any other server's sessions may go on, elsewhere or after a repair.
   */
  #turnAway(connection: ClientConnection, { sessionId }: ConnectRequest): void {
    const { ensemble, configFile } = this.#options.config;
    if (sessionId !== NO_SESSION && ensemble === undefined && configFile === undefined) connection.refuse();
    else connection.close("the server's files are gone");
  }

  admitArrivals(): void {
    if (this.#arrivals.length === 0 || this.#options.isHandingOver()) return;
    for (const connection of this.#arrivals.splice(0)) {
      if (connection.connectRequest !== undefined) this.admit(connection, connection.connectRequest);
    }
  }

  answer(connection: ClientConnection, word: FourLetterWord, { isMeasured = false } = {}): void {
    const { server, config, refusals } = this.#options;
    let text = `${word.word} failed: see the server's log\n`;
    try {
      if (!isMeasured && wordShowsFolders(word.word, config))
        return measureFolders(server.view(), () => this.answer(connection, word, { isMeasured: true }));
      text = answerFourLetterWord(word, server.view());
    } catch (thrown) {
      // A word only reads the state, so its failure leaves the server intact.
      refusals.refused('word', `the word ${word.word} failed: ${failureText(thrown)}`, server.now());
    }
    connection.answer(text);
    if (text !== '') server.statistics.packetsSent++;
  }

  onRoleEnded(): void {
    const { connections, isHandingOver } = this.#options;
    // Clients of the other servers come here before this one hears of a hand-over. They stay.
    if (isHandingOver()) connections.closeServed('the server has no leader');
    else connections.close('the server has no leader');
    this.#arrivals = [...connections].filter(({ connectRequest }) => connectRequest !== undefined);
  }

  onClosed(connection: ClientConnection, sessionId: SessionId, reason: string): void {
    const { runLog, connections } = this.#options;
    const session = sessionId === NO_SESSION ? undefined : toHex(sessionId);
    const line = `connection of ${connection.remote} ended: ${reason}`;
    if (connection.isProbe) runLog.debug?.(line);
    else log(runLog, 'info', line, { session, client: connection.remote });
    connections.remove(connection, sessionId);
  }
}
