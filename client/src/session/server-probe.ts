/**
 * Looks for a better server while the session keeps its connection. It asks each host in turn, on a connection of its
 * own, and waits a short time for the reply. The probe holds at most one connection and one timer, and none after it
 * stops or succeeds.
 */
import { PASSWORD_BYTES, toSessionId, type Zxid } from 'zookeeper-protocol-ts';
import type { Dialer } from './dialer.ts';
import type { Clock, Connection, HostAddress, Timer } from './ports.ts';
import { RequestWriter } from './request/request-writer.ts';

/** The pause before a host is asked. It doubles each time. */
const INTERVAL_MS_MIN = 100;

export interface Question {
  readonly bytes: Uint8Array;
  /** Gets at least the first two bytes of the answer. */
  readonly isYes: (answer: string) => boolean;
  readonly answerMsMax: number;
  readonly intervalMsMax: number;
}

/** For a client whose server is read-only (`pingRwServer` of ZooKeeper's `ClientCnxn`). */
export const HAS_QUORUM: Question = {
  bytes: Buffer.from('isro'),
  isYes: (answer) => answer.startsWith('rw'),
  answerMsMax: 1000,
  intervalMsMax: 60_000,
};

/**
 * For a client whose server is silent: a handshake for a session that can't exist, which leaves the client's own where
 * it is. Only a server that could take the client answers, with a refusal. The others hang up, or are silent too.
 */
export function takesClients(lastZxidSeen: Zxid, answerMsMax: number): Question {
  const writer = new RequestWriter(Infinity);
  const session = { sessionId: toSessionId(1n), password: Buffer.alloc(PASSWORD_BYTES), timeoutMs: 0 };
  writer.writeConnect({ ...session, protocolVersion: 0, lastZxidSeen, readOnly: false });
  return { bytes: writer.take(), isYes: () => true, answerMsMax, intervalMsMax: answerMsMax / 4 };
}

export interface Search {
  readonly question: Question;
  readonly nextHost: () => HostAddress;
  /** Called once, with a server that says yes. */
  readonly onFound: (address: HostAddress) => void;
}

export class ServerProbe {
  readonly #clock: Clock;
  readonly #dialer: Dialer;
  readonly #search: Search;
  #intervalMs: number;
  #connection: Connection | undefined;
  #timer: Timer | undefined;

  constructor({ clock, dialer }: { readonly clock: Clock; readonly dialer: Dialer }, search: Search) {
    this.#clock = clock;
    this.#dialer = dialer;
    this.#search = search;
    this.#intervalMs = Math.min(INTERVAL_MS_MIN, search.question.intervalMsMax);
    this.#wait();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#connection?.close();
    this.#connection = undefined;
  }

  #wait(): void {
    this.stop();
    this.#timer = this.#clock.after(this.#intervalMs, () => this.#ask(this.#search.nextHost()));
    this.#intervalMs = Math.min(this.#intervalMs * 2, this.#search.question.intervalMsMax);
  }

  #ask(address: HostAddress): void {
    let answer = '';
    const connection = this.#dialer.connect(address, {
      onOpen: () => connection.write(Buffer.from(this.#search.question.bytes)),
      onBytes: (bytes) => {
        answer += Buffer.from(bytes).toString('latin1');
        if (answer.length >= 2) this.#onAnswer(address, answer);
      },
      onClose: () => this.#wait(),
    });
    this.#connection = connection;
    this.#timer = this.#clock.after(this.#search.question.answerMsMax, () => this.#wait());
  }

  #onAnswer(address: HostAddress, answer: string): void {
    if (!this.#search.question.isYes(answer)) return this.#wait();
    this.stop();
    this.#search.onFound(address);
  }
}
