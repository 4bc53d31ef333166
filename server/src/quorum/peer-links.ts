import type { ServerId } from 'zookeeper-protocol-ts';
import { HandshakeDeadlines } from '../connection/handshake-deadlines.ts';
import { log, type Millis, type RunLog } from '../ports.ts';
import type { LinkId } from '../zab/contract.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import type { QuorumStream } from './quorum-stream.ts';

/** The open streams of the quorum port: who is at the other end, and which of them have something to send. */
export class PeerLinks {
  /** The latest connection to a leader. */
  toLeader: QuorumStream | undefined;
  readonly #runLog: RunLog;
  readonly #streams = new Map<LinkId, QuorumStream>();
  /** The server at the other end of each link, once it is known. */
  readonly #servers = new Map<LinkId, ServerId>();
  readonly #handshakes: HandshakeDeadlines<LinkId>;
  /** Streams with something to flush at the end of the turn. */
  #written = new Set<QuorumStream>();

  constructor(runLog: RunLog, handshakeMsMax: Millis) {
    this.#runLog = runLog;
    this.#handshakes = new HandshakeDeadlines(handshakeMsMax);
  }

  get hasUnsent(): boolean {
    return this.#written.size > 0;
  }

  get(link: LinkId): QuorumStream | undefined {
    return this.#streams.get(link);
  }

  onAccepted(stream: QuorumStream, now: Millis): void {
    this.#streams.set(stream.link, stream);
    this.#handshakes.add(stream.link, now);
  }

  onDialled(stream: QuorumStream, server: ServerId): void {
    this.#streams.set(stream.link, stream);
    this.#servers.set(stream.link, server);
  }

  /** @returns the sender, if it is known */
  onMessage(link: LinkId, message: QuorumMessage): ServerId | undefined {
    this.#handshakes.delete(link);
    if (message.kind === 'learnerInfo') this.#servers.set(link, message.learner);
    return this.#servers.get(link);
  }

  onWritten(stream: QuorumStream): void {
    this.#written.add(stream);
  }

  flush(): void {
    if (this.#written.size === 0) return;
    for (const stream of this.#written) stream.flush();
    this.#written = new Set();
  }

  nextDeadline(): Millis {
    return this.#handshakes.nextDeadline();
  }

  wake(now: Millis): void {
    for (const link of this.#handshakes.takeOverdue(now)) this.#streams.get(link)?.close('it has not said who it is');
  }

  close(reason: string): void {
    for (const stream of [...this.#streams.values()]) stream.close(reason);
  }

  remove(stream: QuorumStream): void {
    this.#streams.delete(stream.link);
    this.#servers.delete(stream.link);
    this.#handshakes.delete(stream.link);
    this.#written.delete(stream);
    if (this.toLeader === stream) this.toLeader = undefined;
  }

  logEnd(stream: QuorumStream, reason: string): void {
    const line = (name: string): string => `connection with ${name} on the quorum port ended: ${reason}`;
    if (stream.isProbe) this.#runLog.debug?.(line(stream.remote));
    else this.log(stream, line);
  }

  /** Names the other end by its number: its port is an ephemeral one. */
  log({ link, remote }: QuorumStream, line: (name: string) => string): void {
    const server = this.#servers.get(link);
    log(this.#runLog, 'info', line(server === undefined ? remote : `server ${server} (${remote})`), { server });
  }
}
