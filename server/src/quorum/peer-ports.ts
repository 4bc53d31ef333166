import { addressesOf, type Member } from '../ensemble.ts';
import type {
  Address,
  Closeable,
  Millis,
  Network,
  PeerListenHandler,
  RunLog,
  Stream,
  StreamHandler,
} from '../ports.ts';

/** How the ports for other servers are opened. */
export interface PeerPortSettings {
  /** Whether to listen on all addresses, not only the listed ones (`quorumListenOnAllIPs`). Default: false. */
  readonly quorumListenOnAllIPs?: boolean;
  /** How often the election port is tried (`electionPortBindRetry`); 0: for ever. Default: 3. */
  readonly electionPortBindRetry?: number;
  /** The port on which followers serve observers. Default: 0, for none. */
  readonly observerMasterPort?: number | undefined;
}

export interface PeerPortsOptions {
  /** Undefined for a server that no list has named yet. */
  readonly self: Member | undefined;
  readonly settings: PeerPortSettings;
  readonly network: Network;
  readonly runLog: RunLog;
  readonly now: () => Millis;
  /** {@link PeerPorts.nextDeadline} may have changed. */
  readonly onDeadline: () => void;
  /** Accepts a connection on the quorum port. */
  readonly onLearner: (stream: Stream) => StreamHandler | undefined;
  /** Accepts a connection on `observerMasterPort`. */
  readonly onObserver: (stream: Stream) => StreamHandler | undefined;
  /** Accepts a connection on the election port. */
  readonly onVoter: (stream: Stream) => StreamHandler | undefined;
  /** Accepts a connection on the election port whose certificate names no member. The other ports close it. */
  readonly onUnlisted?: PeerListenHandler['onUnlisted'];
}

/** The pause between two tries. */
const RETRY_MS = 1000;
const TRIES_MAX_DEFAULT = 3;

/**
 * Opens the quorum and election ports (`QuorumCnxManager.Listener`, `Leader.createServerSocket`). A failed bind is
 * retried every second: the port may still be in use after a restart, or DNS may lack the server's name.
 *
 * A server needs its election port to join the ensemble. Without its quorum port it can still follow.
 */
export class PeerPorts {
  readonly #options: PeerPortsOptions;
  readonly #doors: Door[];
  /** The port that is open for observers now; 0 for none. */
  #observerPort = 0;
  /** Undefined once it was called. */
  #opened: ((error: Error | null) => void) | undefined;

  constructor(options: PeerPortsOptions) {
    this.#options = options;
    const { electionPortBindRetry = TRIES_MAX_DEFAULT } = options.settings;
    const triesMax = electionPortBindRetry === 0 ? Number.POSITIVE_INFINITY : electionPortBindRetry;
    this.#doors = this.#doorsOf(options.self, triesMax);
  }

  #doorsOf(self: Member | undefined, triesMax: number): Door[] {
    if (self === undefined) return [];
    const { quorumListenOnAllIPs = false } = this.#options.settings;
    const reachable = ({ host, port }: Address): Address => ({ host: quorumListenOnAllIPs ? ANY_HOST : host, port });
    const doors = addressesOf(self).flatMap(({ quorumAddress, electionAddress }) => [
      new Door('quorum', reachable(quorumAddress), Number.POSITIVE_INFINITY),
      new Door('election', reachable(electionAddress), triesMax),
    ]);
    // With `quorumListenOnAllIPs`, several listed addresses may map to the same one.
    return doors.filter((door, index) => doors.findIndex(({ text }) => text === door.text) === index);
  }

  /** @param opened called once: with null when peers can connect, or with the election port's bind error */
  open(opened: (error: Error | null) => void): void {
    this.#opened = opened;
    if (this.#doors.length === 0) this.#tell(null);
    else for (const door of [...this.#doors]) this.#try(door);
  }

  /** Follows a reconfiguration. Unchanged ports and established connections stay. A new port is tried until it opens. */
  moveTo(self: Member | undefined): void {
    this.#replaceDoors(this.#doorsOf(self, Number.POSITIVE_INFINITY));
  }

  /** Opens or closes `observerMasterPort`, on the hosts of the quorum port. Only followers listen there. */
  acceptObservers(isAccepting: boolean): void {
    this.#observerPort = isAccepting ? (this.#options.settings.observerMasterPort ?? 0) : 0;
    this.#replaceDoors(this.#doors.filter(({ port }) => port !== 'observer master'));
  }

  /** Opens the new doors and closes the unwanted ones. It adds the doors for observers itself. */
  #replaceDoors(ofMember: readonly Door[]): void {
    const before = this.#doors.splice(0);
    const port = this.#observerPort;
    const hosts =
      port === 0 ? [] : ofMember.filter((door) => door.port === 'quorum').map(({ address }) => address.host);
    const wanted = [
      ...ofMember,
      ...[...new Set(hosts)].map((host) => new Door('observer master', { host, port }, Number.POSITIVE_INFINITY)),
    ];
    for (const door of wanted) this.#doors.push(before.find(({ text }) => text === door.text) ?? door);
    for (const door of before) if (!this.#doors.includes(door)) door.listener?.close();
    for (const door of this.#doors) if (!before.includes(door)) this.#try(door);
  }

  nextDeadline(): Millis {
    return this.#doors.reduce((first, { retryAt }) => Math.min(first, retryAt), Number.POSITIVE_INFINITY);
  }

  wake(now: Millis): void {
    for (const door of this.#doors.filter(({ retryAt }) => now >= retryAt)) this.#try(door);
  }

  close(): void {
    this.#opened = undefined;
    for (const { listener } of this.#doors.splice(0)) listener?.close();
  }

  #try(door: Door): void {
    const { network, runLog, onLearner, onVoter, onObserver, onUnlisted } = this.#options;
    door.retryAt = Number.POSITIVE_INFINITY;
    door.tries++;
    const handler: PeerListenHandler = {
      onListening: () => {
        door.isOpen = true;
        if (door.problem !== undefined) runLog.info(`${door.text} is open now`);
        this.#tellIfOpen();
      },
      onFailure: (error) => this.#onFailure(door, error),
      onStream: { quorum: onLearner, election: onVoter, 'observer master': onObserver }[door.port],
      onUnlisted: door.port === 'election' ? onUnlisted : undefined,
    };
    door.listener = network.listen(door.address, handler);
  }

  #onFailure(door: Door, error: Error): void {
    const { runLog, now, onDeadline } = this.#options;
    door.listener = undefined;
    if (door.tries >= door.triesMax) {
      this.#doors.splice(this.#doors.indexOf(door), 1);
      runLog.error(`${door.text} can't be opened: ${error.message}; electionPortBindRetry says how often it is tried`);
      if (!this.#doors.some(({ port }) => port === 'election')) this.#tell(error);
      return;
    }
    // Don't log the same error again.
    if (door.problem !== error.message) {
      runLog.warn(`${door.text} can't be opened, and is tried again every second: ${error.message}`);
    }
    door.problem = error.message;
    door.retryAt = now() + RETRY_MS;
    onDeadline();
    this.#tellIfOpen();
  }

  /** Reports success once an election port is open and every quorum port has been tried. */
  #tellIfOpen(): void {
    const isTried = ({ port, isOpen, problem }: Door): boolean =>
      port === 'election' || isOpen || problem !== undefined;
    const hasElection = this.#doors.some(({ port, isOpen }) => port === 'election' && isOpen);
    if (hasElection && this.#doors.every(isTried)) this.#tell(null);
  }

  #tell(error: Error | null): void {
    const opened = this.#opened;
    this.#opened = undefined;
    opened?.(error);
  }
}

const ANY_HOST = '::';

/** The bind state of one address of a port. */
class Door {
  readonly port: 'quorum' | 'election' | 'observer master';
  readonly address: Address;
  readonly triesMax: number;
  tries = 0;
  isOpen = false;
  retryAt: Millis = Number.POSITIVE_INFINITY;
  listener: Closeable | undefined;
  /** Why it could not be opened the last time. */
  problem: string | undefined;

  constructor(port: Door['port'], address: Address, triesMax: number) {
    this.port = port;
    this.address = address;
    this.triesMax = triesMax;
  }

  get text(): string {
    return `the ${this.port} port ${this.address.host}:${this.address.port}`;
  }
}
