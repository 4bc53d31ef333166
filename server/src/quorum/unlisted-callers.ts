import { FrameReader, MarshallingError } from 'zookeeper-protocol-ts';
import { HandshakeDeadlines } from '../connection/handshake-deadlines.ts';
import { isRollCall, readNotification } from '../election/notification.ts';
import type { Millis, Stream, StreamHandler } from '../ports.ts';
import { announcesRollCall, readGreeting } from './election-greeting.ts';
import type { QuorumAuthentication } from './quorum-authentication.ts';

export interface UnlistedCallersOptions {
  readonly authentication?: QuorumAuthentication | undefined;
  /** How long a connection may last. */
  readonly silenceMsMax: Millis;
  readonly now: () => Millis;
  /** {@link UnlistedCallers.nextDeadline} may have changed. */
  readonly onDeadline: () => void;
  /** The bytes that answer a roll call, if this server has any. It must change nothing. */
  readonly answer: () => Uint8Array | undefined;
}

/** Beyond it the oldest connection is dropped. A real caller needs one round trip, and asks again each second. */
const CALLERS_MAX = 64;
/** A roll call takes a few hundred bytes. */
const ROLL_CALL_BYTES_MAX = 16 * 1024;

/**
 * Answers peers on the election port whose certificate or Kerberos principal is trusted, but names no listed host. A member
 * that a recovery has dropped from the list is such a peer, and only this answer keeps it out (`guard/admission.ts`).
 *
 * Invariant: a connection gets at most one answer to a roll call, and ends within `silenceMsMax`. Nothing that it sends
 * leaves this file, so it has no number, no vote and no address.
 */
export class UnlistedCallers {
  readonly #options: UnlistedCallersOptions;
  readonly #streams: HandshakeDeadlines<Stream>;
  #isClosed = false;

  constructor(options: UnlistedCallersOptions) {
    this.#options = options;
    this.#streams = new HandshakeDeadlines(options.silenceMsMax);
  }

  /** Accepts a connection whose certificate names no member. SASL applies to it as to any other. */
  onStream(stream: Stream): StreamHandler | undefined {
    const { authentication } = this.#options;
    if (authentication === undefined || this.#isClosed) return this.onAuthenticated(stream);
    this.#limit(stream);
    const open = (): StreamHandler | undefined => this.onAuthenticated(stream);
    return authentication.accept(stream, 'election', open, open);
  }

  /** Accepts a connection that has passed SASL, or needs none. */
  onAuthenticated(stream: Stream): StreamHandler | undefined {
    if (this.#isClosed) return undefined;
    this.#limit(stream);
    const question = new Question();
    let isOver = false;
    return {
      onBytes: (bytes) => {
        const kind = isOver ? undefined : question.read(bytes);
        if (kind === undefined) return;
        isOver = true;
        const answer = kind === 'rollCall' ? this.#options.answer() : undefined;
        if (answer !== undefined) stream.write(answer);
        stream.close();
      },
      onDrain: () => undefined,
      onClose: () => this.#streams.delete(stream),
    };
  }

  nextDeadline(): Millis {
    return this.#streams.nextDeadline();
  }

  wake(now: Millis): void {
    for (const stream of this.#streams.takeOverdue(now)) stream.destroy();
  }

  close(): void {
    this.#isClosed = true;
    this.wake(Number.POSITIVE_INFINITY);
  }

  #limit(stream: Stream): void {
    const { until } = this.#streams;
    if (until.has(stream)) return;
    const [oldest] = until.keys();
    if (oldest !== undefined && until.size >= CALLERS_MAX) {
      this.#streams.delete(oldest);
      oldest.destroy();
    }
    this.#streams.add(stream, this.#options.now());
    this.#options.onDeadline();
  }
}

/** Reads a greeting and one message. */
class Question {
  readonly #frames = new FrameReader({ frameBytesMax: ROLL_CALL_BYTES_MAX });
  #hasGreeted = false;

  /** @returns undefined while it needs more bytes */
  read(bytes: Uint8Array): 'rollCall' | 'other' | undefined {
    this.#frames.push(bytes);
    try {
      if (!this.#hasGreeted) {
        const greeting = readGreeting(this.#frames);
        if (greeting === undefined) return undefined;
        if (!announcesRollCall(greeting)) return 'other';
        this.#hasGreeted = true;
      }
      const message = this.#frames.next();
      return message && (isRollCall(readNotification(message)) ? 'rollCall' : 'other');
    } catch (error) {
      // The log has a line about this peer already.
      if (error instanceof MarshallingError) return 'other';
      throw error;
    }
  }
}
